package dbvote

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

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

// The next master runs the fence command for the master that the register names. Up to 0.1.0 a register has no name,
// and so leaves nobody to fence.
func TestRegistersNameTheirMaster(t *testing.T) {
	paths, _ := filepath.Glob("../../../test/compat/stored/testdata/*/register.json") // The pattern is valid.
	if len(paths) == 0 {
		t.Fatal("no release has a recorded register")
	}

	for _, path := range paths {
		t.Run(filepath.Base(filepath.Dir(path)), func(t *testing.T) {
			var r struct {
				ID, Holder, Name, Life, Server string
				Reign                          uint64
			}
			value, err := os.ReadFile(path)
			if err := cmp.Or(err, json.Unmarshal(value, &r)); err != nil || r.Holder == "" {
				t.Fatalf("the register %s has no holder, or the error %v", value, err)
			}

			wantEpoch := r.Reign
			if r.Name == "" {
				wantEpoch = 0
			}

			voter := NewVoter(Config{Delay: time.Second, Retries: 3, Quorum: 2, Register: r.ID})
			voter.Answered(0, Call{}, witness.State{Value: string(value), Life: r.Life, Server: r.Server}, nil)
			if _, name, epoch := voter.Master(); name != r.Name || epoch != wantEpoch {
				t.Errorf("the master is %q in the epoch %d, want %q in %d", name, epoch, r.Name, wantEpoch)
			}
		})
	}
}
