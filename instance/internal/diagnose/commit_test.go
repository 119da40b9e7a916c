package diagnose

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// UPGRADE(0.13.0): That release commits in memory by default.
func TestEarlierDefaultOfCommitIsNoProblem(t *testing.T) {
	for _, tt := range []struct {
		name string
		sets []string
		peer release.Levels
		want int
	}{
		{"the peer is not upgraded yet", nil, release.Levels{Level: release.OldestLevel}, 0},
		{"the peer is upgraded", nil, release.Own(), 1},
		{"disk is written", []string{"failover.cache.commit=disk"}, release.Levels{Level: release.OldestLevel}, 1},
	} {
		s, err := config.Load(config.Source{Hostname: "a", Root: true, Sets: tt.sets})
		if err != nil {
			t.Fatal(err)
		}

		f := well()
		f.Settings = s
		f.View.Peers[1].Levels = tt.peer
		f.View.Commit.InMemory = []string{f.View.Peers[1].Name}

		var got findings
		commitsInMemory(f, &got)
		if len(got) != tt.want {
			t.Errorf("%s: %d problems are found, want %d", tt.name, len(got), tt.want)
		}
	}
}
