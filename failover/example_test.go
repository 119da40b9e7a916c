package failover_test

import (
	"context"
	"fmt"
	"log"
	"net/netip"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A single instance becomes master, starts its work, and stops it gracefully when its context is cancelled.
func Example() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	work := &printedWork{started: cancel}
	manager, err := failover.New(failover.Config{
		Election: election.Config{
			Self:      heartbeat.InstanceID{1}, // A real instance draws a random id at each start.
			Name:      "a",
			Delay:     200 * time.Millisecond,
			Retries:   2,
			Candidate: true,
		},
		Saver:  standalone{},
		Sender: standalone{},
		Work:   work,
	})
	if err != nil {
		log.Fatal(err)
	}
	work.manager = manager

	if err := manager.Run(ctx, nil); err != nil {
		fmt.Println(err)
	}

	// Output:
	// the work starts
	// the work stops
}

// printedWork stands for what may run only on the master.
type printedWork struct {
	manager *failover.Manager
	started func()
	running bool
}

func (w *printedWork) Open(uint64) {
	fmt.Println("the work starts")
	w.running = true
	w.started()
}

// Stop is called a second time if the lease ends while the work is stopping.
func (w *printedWork) Stop(bool) {
	if !w.running {
		return
	}

	w.running = false
	fmt.Println("the work stops")
	go w.manager.WorkStopped() // The manager calls Stop on its own goroutine, which must not block.
}

func (*printedWork) Guard(election.Guard) {}
func (*printedWork) Epoch(uint64)         {}

// standalone stands in for the disk and the network. A real instance has a [failover.Store] as its Saver and a
// broadcast.Service as its Sender, and gets Config.Packets from a listen.Service.
type standalone struct{}

func (standalone) Save(election.State) error                      { return nil }
func (standalone) Send(*heartbeat.Packet) error                   { return nil }
func (standalone) SendTo(*heartbeat.Packet, netip.AddrPort) error { return nil }
