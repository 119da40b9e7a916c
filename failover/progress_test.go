package failover

import (
	"os"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// TestProgressIsKept: the last progress is loaded, or the one before it if its write was torn.
func TestProgressIsKept(t *testing.T) {
	dir := t.TempDir()
	at := func(n uint64) (p election.Progress) {
		p.Reached = heartbeat.LogPos{Epoch: 2, N: n}
		p.Voters[1] = election.VoterProgress{Voter: heartbeat.Machine{Mark: 7}, Reached: p.Reached}
		return p
	}
	run := func(want election.Progress, saves ...uint64) *Store {
		t.Helper()
		s, st, err := OpenStore(dir, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.Close() }()
		if st != (election.State{Progress: want}) {
			t.Errorf("loaded %+v, want %+v", st, want)
		}
		for _, n := range saves {
			if err := s.SaveProgress(at(n)); err != nil {
				t.Fatal(err)
			}
		}
		return s
	}
	run(election.Progress{}, 1, 2, 3)
	run(at(3), 4)
	s := run(at(4), 5)
	if err := os.Truncate(s.progressFile(s.progressCounter), 20); err != nil {
		t.Fatal(err)
	}
	if run(at(4)).SaveProgress(at(6)) == nil {
		t.Error("a closed store has saved")
	}
}
