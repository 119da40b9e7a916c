package failover

import (
	"os"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// The voters outlive a restart, and an earlier release in between, which writes slots only. One torn
// write costs the last change; if nothing can be read, this instance is like a new one.
func TestVotersAreKept(t *testing.T) {
	dir := t.TempDir()
	s, _ := open(t, dir)
	st := election.State{MaxEpoch: 3, Mark: 7, Voters: announce.Voters{Epoch: 3, Quorum: 2}}
	st.Voters.Add(announce.Seat{Node: [4]byte{1}, Mark: 7, Votes: 1})
	first := st
	for range 2 {
		if err := s.Save(st); err != nil {
			t.Fatal(err)
		}
		st.Voters.N++
	}
	st.Voters.N--
	again := func(what string, want election.State) {
		t.Helper()
		_ = s.Close()
		var got election.State
		if s, got = open(t, dir); got != want {
			t.Errorf("%s: %+v, want %+v", what, got, want)
		}
	}
	again("a restart", st)
	if err := write(s.slot(s.counter+1), byEarlier(s.counter+1, 9)); err != nil { // as earlier releases do
		t.Fatal(err)
	}
	st.MaxEpoch, first.MaxEpoch = 9, 9
	again("an earlier release", st)
	for i, want := range []election.State{first, {MaxEpoch: 9}} {
		if err := os.WriteFile(s.laterFile(s.later.Counter), []byte("torn"), 0o600); err != nil {
			t.Fatal(err)
		}
		again([]string{"one file is damaged", "both are"}[i], want)
	}
}
