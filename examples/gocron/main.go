// Command gocron runs the jobs of a gocron scheduler on one instance at a time. Start it on each of three machines,
// with the same key file:
//
//	gocron -key key -peers 192.0.2.1,192.0.2.2,192.0.2.3
//
// Each instance has a scheduler, and each job goes through Cluster.Do. An elector that calls Cluster.Master is not
// enough: a handover does not wait for a job that the elector has allowed, so that job can overlap with the next
// master's.
//
// A job that falls due while there is no master is left out.
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/interlok-ha/interlok-ha/ha"
)

func main() {
	key := flag.String("key", "key", "file with the key of the cluster")
	peers := flag.String("peers", "", "the three machines, with commas between them; not needed with multicast")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	c, err := ha.Join(ctx, ha.Config{
		Cluster: "reports",
		Quorum:  2,
		Peers:   strings.FieldsFunc(*peers, func(r rune) bool { return r == ',' }),
		KeyFile: *key,
		Lease:   time.Second,
	})
	if err == nil {
		err = errors.Join(schedule(c, gocron.CronJob("* * * * *", false), report), c.Close())
	}
	if err != nil {
		log.Fatal(err)
	}
}

// schedule runs job on the master whenever it is due, until this instance has left the cluster.
func schedule(c *ha.Cluster, due gocron.JobDefinition, job func(context.Context) error) error {
	s, err := gocron.NewScheduler()
	if err != nil {
		return err
	}

	task := gocron.NewTask(func(ctx context.Context) {
		if err := c.Do(ctx, job); err != nil && !errors.Is(err, ha.ErrNotMaster) {
			log.Print("the job has failed: ", err)
		}
	})

	if _, err = s.NewJob(due, task, gocron.WithSingletonMode(gocron.LimitModeReschedule)); err == nil {
		s.Start()
		<-c.Done()
	}
	return errors.Join(err, s.Shutdown())
}

// report stands for work that takes a while. Like every job, it returns at once when its context ends.
func report(ctx context.Context) error {
	select {
	case <-time.After(5 * time.Second):
		log.Print("the report is sent")
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
