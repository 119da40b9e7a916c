package members

import (
	"context"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
)

// The state directory keeps its mark when failover.quorum is taken out of the settings. A digest of members would then
// replace the checksum of the cluster id in the heartbeats, and the peers would ignore this instance's multicast.
func TestNoMembersAreStoredAfterTheQuorumIsRemoved(t *testing.T) {
	for _, quorum := range []uint8{0, 2} {
		cfg := election.Config{Name: "a", Delay: time.Second, Retries: 5, Quorum: quorum, Votes: 1}
		cfg.Self[0], cfg.Node[0] = 1, 1
		m, err := election.New(cfg, election.State{Mark: 7}, 0)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		views, stored := 0, false
		r := New(Config{
			Dir: t.TempDir(), Name: "a", Interval: time.Millisecond,
			Tell: func(election.Input) { stored = true },
			View: func() (election.View, error) {
				if views++; views == 2 {
					cancel()
				}
				return m.View(0), nil
			},
		})
		err = r.Run(ctx)
		cancel()
		if want := quorum > 0; err != nil || stored != want {
			t.Errorf("quorum %d: members were stored: %v, want %v; error %v", quorum, stored, want, err)
		}
	}
}
