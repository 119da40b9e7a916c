package failover

import (
	"os"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// TestProgressIsKept: the last progress is loaded, or the one before it if its write was torn.
func TestProgressIsKept(t *testing.T) {
	dir := t.TempDir()
	at := func(n uint64) (p election.Progress) {
		p.Reached = heartbeat.LogPos{Epoch: 2, N: n}
		p.Voters[1] = election.VoterProgress{Voter: announce.Machine{Mark: 7}, Reached: p.Reached}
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

// TestProgressIsSavedApart: the state and the progress do not wait for each other, so a slow disk delays a vote by one
// write, and not by two.
func TestProgressIsSavedApart(t *testing.T) {
	s, _, err := OpenStore(t.TempDir(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	s.saving.Lock() // as during a write of the state
	defer s.saving.Unlock()
	saved := make(chan error, 1)
	go func() { saved <- s.SaveProgress(election.Progress{}) }()
	select {
	case err := <-saved:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(30 * time.Second):
		t.Error("the progress waits for the state")
	}
}
