//go:build linux

package stored

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/failover"
)

// withoutCommits lists the releases that do not commit by a quorum, so that the files about commits in their state
// directories must not be trusted.
var withoutCommits = []string{"276abd0", "f237660", "0.1.0"}

// A cluster without faults elects a master even if its voters have forgotten their votes. So this test reads the state.
func TestVotersRememberTheirVotes(t *testing.T) {
	isQuorum := func(setting string) bool { return strings.HasPrefix(setting, "failover.quorum=") }
	for _, r := range clusters(t) {
		if !slices.ContainsFunc(r.of("setting"), isQuorum) {
			continue
		}

		t.Run(r.release+"/"+r.name, func(t *testing.T) {
			dir := t.TempDir()
			r.unpack(t, dir)
			named := failover.Named{Dir: filepath.Join(dir, "state", "a"), Name: "a", Chosen: true}
			store, state, _, err := named.Open(0)
			if err != nil {
				t.Fatal(err)
			}
			defer store.Close()

			if state.Granted < r.epoch() || state.Unsure {
				t.Errorf("the state is %+v, want a sure vote in the epoch %d", state, r.epoch())
			}
			if got, want := state.Voters.Epoch > 0, len(r.of("voters")) > 0; got != want {
				t.Errorf("the state has a list of voters: %v, want %v", got, want)
			}
			if got, want := store.Earlier(), slices.Contains(withoutCommits, r.release); got != want {
				t.Errorf("Earlier() = %v, want %v", got, want)
			}
		})
	}
}

// A state directory is named after its instance until the settings get a cluster id, and then has to be found again.
func TestVotesAreFoundWhenTheClusterGetsAnID(t *testing.T) {
	for _, r := range clusters(t) {
		if r.name != "voters" {
			continue
		}

		t.Run(r.release, func(t *testing.T) {
			dir := t.TempDir()
			r.unpack(t, dir)
			named := failover.Named{Dir: filepath.Join(dir, "state", "id"), Name: "a", ClusterID: "id"}
			store, state, _, err := named.Open(0)
			if err != nil {
				t.Fatal(err)
			}
			defer store.Close()

			if state.Granted < r.epoch() {
				t.Errorf("the last vote is in the epoch %d, want at least %d", state.Granted, r.epoch())
			}
		})
	}
}
