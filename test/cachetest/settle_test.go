package cachetest

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// The master is killed under load, alone or beside a slave. Each start checks its disk for the acknowledged puts.
func TestDurableMasterWithoutQuorumRestarts(t *testing.T) {
	const restarts = 3
	durable := func(cfg *cache.Config) { cfg.Durable = true }

	for _, instances := range []int{1, 2} {
		lab(t, instances, LabConfig{Seed: 1, Disks: disks(t), Change: durable}, func(l *Lab, _ []*Instance) {
			stop := load(l, 3, 5*time.Millisecond)
			defer stop()

			for range restarts {
				time.Sleep(130 * time.Millisecond)
				l.Kill(l.On("a"), false)
				l.Elect(l.Start("a"))
			}
			if got := l.Count["durable masters restarted"]; got != restarts {
				t.Errorf("with %d instances, %d disks were checked, want %d", instances, got, restarts)
			}
		})
	}
}
