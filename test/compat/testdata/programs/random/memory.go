package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// playInMemory plays each seed as one story. Its clock advances only when all goroutines wait, so a sleep is a gate.
func playInMemory() {
	play := func(t *testing.T) {
		out := bufio.NewWriter(os.Stdout)
		for i := range *seeds {
			synctest.Test(t, func(t *testing.T) { playHistory(t, *seed+i, out) })
			_ = out.Flush()
		}
	}
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: "Histories", F: play}}, nil, nil)
}

var orderIDs = []string{"o-1", "o-2", "o-3"}

func playHistory(t *testing.T, seed int, out io.Writer) {
	luck, story := diceFor(seed), fmt.Sprint(seed)
	o := options{Graceful: luck.oneIn(2), Remember: luck.oneIn(2), Resume: luck.oneIn(2), Middleware: luck.oneIn(4)}
	fmt.Fprintf(out, "%s\tthe history begins in memory\n", story)
	ids := orderIDs[:1+luck.IntN(len(orderIDs))]
	p, takeover := profilertest.New(t)
	var s *service // It is nil from a takeover until the program has started again.
	for round := range 4 + luck.IntN(10) {
		for s == nil {
			ctx, stop := context.WithCancel(t.Context())
			s = newService(p, seed, o, out)
			s.mishaps += " takeover unnoticed-takeover hang-up"
			s.takeover = func() {
				p, s = takeover(), nil
				stop()
				time.Sleep(time.Microsecond)
			}
			if o.Resume {
				go s.resumeInTurns(ctx, story)
			}
			time.Sleep(10 * time.Millisecond) // From now on the history acts between two polls of Resume.
		}
		ctx, leave := context.WithCancel(t.Context())
		d := delivery{s, story, ids[luck.IntN(len(ids))], fmt.Sprint("round ", round), leave}
		switch luck.pick("send send send send send send send send send send wait wait takeover late once") {
		case "send":
			d.send(ctx, d.handle)
		case "late":
			leave()
			d.print("the context of its source has ended")
			d.send(ctx, d.handle)
		case "once":
			d.doOnce(ctx, p)
		case "wait":
			time.Sleep(time.Duration(1+luck.IntN(4)) * time.Second)
		case "takeover":
			d.print("the next master takes over")
			s.takeover()
		}
		leave()
	}
}

// resumeInTurns runs Resume, and lets the messages that are due together run one after the other.
func (s *service) resumeInTurns(ctx context.Context, story string) {
	_ = s.orders.Resume(ctx, func(ctx context.Context) error {
		id := profiler.ID(ctx)
		time.Sleep(time.Duration(2+slices.Index(orderIDs, id)) * time.Millisecond)
		d := delivery{s, story, id, time.Now().UTC().Format("04:05.00"), func() {}}
		d.print("it is resumed at %s", d.round)
		return d.handle(ctx)
	})
}

// doOnce passes the message to the hook that programs used before there was Deliver.
func (d delivery) doOnce(ctx context.Context, p *profiler.Profiler) {
	verdict := "skips"
	err := p.Workflow("orders", profiler.Once()).Do(ctx, d.id, func(context.Context) error {
		verdict = "runs"
		return nil
	})
	_ = p.Flush(ctx)
	d.print("Do with Once %s its function, and returns %s", verdict, describe(err))
}
