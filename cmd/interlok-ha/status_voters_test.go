package main

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// A voter that runs and waits for its admission is not called silent.
func TestVotersText(t *testing.T) {
	var s admin.Status
	s.Instance.Name = "a"
	s.Peers = []admin.Peer{{Name: "b", State: admin.StateSlave}, {Name: "c", State: "silent"}}
	v := &admin.Votes{Agreed: true, Voters: admin.ListOf([]admin.Voter{{Name: "a"}, {Name: "b"}, {Name: "c"}})}
	if got, want := votersText(v, s), "a (not counted), b (not counted), c (silent)"; got != want {
		t.Errorf("the voters are %q, want %q", got, want)
	}
}
