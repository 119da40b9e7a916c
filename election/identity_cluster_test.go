package election_test

import (
	"net/netip"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func founding(f election.Founding) option {
	return func(c *election.Config, _ *election.State) { c.Quorum, c.Founding = 2, f }
}

// foundersAt lists one other machine for each address.
func foundersAt(hosts ...byte) (in election.Founders) {
	for _, b := range hosts {
		in.Others = append(in.Others, []netip.Addr{address(b).Addr()})
	}
	return in
}

func TestFounderWaitsForAllFounders(t *testing.T) {
	for name, tt := range map[string]struct {
		founders election.Input
		running  []byte
		founds   bool
	}{
		"all are present":           {foundersAt(2, 3), []byte{2, 3}, true},
		"they are not listed yet":   {election.Wake{}, []byte{2, 3}, false},
		"another machine stands in": {foundersAt(2, 3), []byte{2, 4}, false},
		"a vote is missing":         {foundersAt(2), []byte{2}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			n := w.node(1, founding(election.FoundWithAll))
			n.step(tt.founders)
			for _, b := range tt.running {
				w.node(b, founding(election.FoundNever))
			}
			w.run(4 * down)
			if v := n.m.View(w.now); v.State.Reigns() != tt.founds || v.Awaits == tt.founds {
				t.Errorf("the state is %v, and Awaits is %v", v.State, v.Awaits)
			}
		})
	}
}

func TestFounderBehindNATIsFoundByItsAnnouncedAddress(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, founding(election.FoundWithAll))
	n.step(foundersAt(low, 9))
	w.voter(low, 2)
	hidden := w.voter(high, 2)
	w.run(4 * down)
	n.is(heartbeat.StateSlave)
	hidden.p.Cache = address(9)
	n.until(heartbeat.StateMaster, 2*down)
}

func TestJoinerFoundsOnlyByForce(t *testing.T) {
	w := mesh(t, 3, founding(election.FoundNever))
	n := w.nodes[0]
	n.step(foundersAt(0x33, 0x36))
	w.run(4 * down)
	if got := w.promotions(); got != 0 {
		t.Fatalf("%d instances have become master", got)
	}
	n.step(election.Promote{Force: true})
	n.until(heartbeat.StateMaster, down)
}
