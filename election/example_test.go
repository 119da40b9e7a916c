package election_test

import (
	"fmt"
	"log"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// An instance that receives no heartbeats listens for one lease, claims, waits for objections, and becomes master. The
// time is only a number here, so the example does not wait.
func Example() {
	var now time.Duration
	machine, err := election.New(election.Config{
		Self:      heartbeat.InstanceID{1},
		Name:      "a",
		Delay:     time.Second,
		Retries:   5,
		Candidate: true,
	}, election.State{}, now)
	if err != nil {
		log.Fatal(err)
	}

	var inputs []election.Input
	for now < 10*time.Second {
		// With nothing else to report, the caller waits until the machine wants to be woken.
		if len(inputs) == 0 {
			now = machine.WakeAt()
			inputs = append(inputs, election.Wake{})
		}
		out := machine.Step(now, inputs[0])
		inputs = inputs[1:]

		// A real caller writes out.Save to disk, and sends the packets in out.Send.
		if out.Save != nil {
			inputs = append(inputs, election.Saved{Seq: out.SaveSeq})
		}

		for _, e := range out.Events {
			switch e.Type {
			case election.EventState:
				fmt.Println(now.Round(time.Second), e.State)
			case election.EventBarrier: // A real caller first copies the cache's missing records from the peers.
				inputs = append(inputs, election.BarrierDone{Epoch: e.Epoch})
			}
		}
	}

	// Output:
	// 5s slave
	// 5s claiming
	// 6s opening
	// 6s master
}
