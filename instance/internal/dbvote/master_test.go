package dbvote

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/witness"
)

// TestMaster: an instance that has never received a heartbeat of the master learns its name from the register.
func TestMaster(t *testing.T) {
	store := &witness.State{Life: "1"}
	a := newMachine(t, 'a', store, "")
	a.reigns(3, 5)
	a.sends(3, true)
	a.v.sent.name = "a"
	a.asks()
	if _, _, epoch := a.v.Master(); epoch != 0 {
		t.Errorf("the master finds another one, of epoch %d", epoch)
	}
	b := newMachine(t, 'b', store, a.v.Register())
	b.voters = a.voters
	b.sends(0, false)
	b.asks()
	if id, name, epoch := b.v.Master(); id != a.v.cfg.Self || name != "a" || epoch != 3 {
		t.Errorf("got %v, %q, epoch %d", id, name, epoch)
	}
}
