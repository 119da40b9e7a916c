package instance

import (
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// TestProbes has more peers fall silent than are asked at once: the others are
// asked later, but for those that are heard again meanwhile.
func TestProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := probeLimiter{slots: make(chan struct{}, maxProbes)}
		entered, answer := make(chan heartbeat.InstanceID, 2*maxProbes), make(chan struct{})
		for n := range 2 * maxProbes {
			id := heartbeat.InstanceID{byte(n)}
			p.silent.Store(id, true)
			go p.run(id, false, func() { entered <- id; <-answer })
			synctest.Wait() // in this order
		}
		if n := len(entered); n != maxProbes {
			t.Fatalf("%d are asked at once, want %d", n, maxProbes)
		}
		master, asked := heartbeat.InstanceID{2 * maxProbes}, false
		p.silent.Store(master, true)
		if p.run(master, true, func() { asked = true }); !asked {
			t.Error("the followed master is not asked")
		}
		back := heartbeat.InstanceID{2*maxProbes - 1}
		p.silent.Delete(back)
		close(answer)
		synctest.Wait()
		if n := len(entered); n != 2*maxProbes-1 {
			t.Errorf("%d were asked, want %d: all but the one that came back", n, 2*maxProbes-1)
		}
		for len(entered) > 0 {
			if id := <-entered; id == back {
				t.Error("one that is heard again was asked")
			}
		}
		for id := range p.silent.Range {
			t.Errorf("%v is kept for nothing", id)
		}
		if len(p.slots) > 0 {
			t.Errorf("%d slots are taken, want none", len(p.slots))
		}
	})
}
