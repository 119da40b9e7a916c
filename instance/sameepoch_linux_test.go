package instance

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// A copy on disk was written in epoch 1 of a cluster that no longer exists, and the present master has epoch 1 too.
// The old master's id is the lowest, so its term is the one that the copy prefers. Its entry must not vanish unnoticed:
// the master adopts it without a quorum, and with one the instance reports it as lost.
func TestCopyOfAnotherMasterWithTheSameEpoch(t *testing.T) {
	system.Test(t)
	t.Parallel()
	for _, tt := range []struct {
		name     string
		founders []string
		set      []string
		adopts   bool
	}{
		{"without a quorum", []string{"a"}, nil, true},
		{"with a quorum", []string{"a", "b"}, []string{"failover.quorum=2", "failover.voters=a;b;late"}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			set := slices.Concat(pauseProof, tt.set)
			works := make(chan struct{})
			report := sync.OnceFunc(func() { close(works) })
			work := func(ctx context.Context, m *Master) error {
				if outgrowCopy(ctx, m) == nil {
					report()
				}
				return idle(ctx, m)
			}
			var founder *Node
			for _, name := range tt.founders {
				founder = c.node(name, work, set...)
				c.running(founder)
			}
			expect(t, "a master", works)
			old := cache.Reign{Epoch: 1, Instance: cache.InstanceID{15: 1}}
			leaveCopy(t, founder.settings.Cluster, filepath.Join(c.dir, "late"), old)
			late := c.node("late", work, set...)
			c.running(late)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()

			isSettled := func() bool { return late.facts(election.View{}).OpenLoss != "" }
			if tt.adopts {
				entries, _ := founder.cache.Named(cache.DefaultName)
				isSettled = func() bool { _, found := entries.Get("k"); return found }
			}
			if !async.Poll(ctx, 10*time.Millisecond, isSettled) {
				t.Errorf("the entry is not adopted or reported as it should be; its copy is at %v", late.cache.Pos())
			}
		})
	}
}

// outgrowCopy makes the master's log longer than that of leaveCopy. A busy machine can cause an election when that copy
// arrives. The longer log then wins, and if that were the copy's, its entry would not be lost.
func outgrowCopy(ctx context.Context, m *Master) error {
	entries, err := m.Cache(cache.DefaultName)
	if err != nil {
		return err
	}
	for _, key := range []string{"1", "2", "3"} {
		err = errors.Join(err, entries.Put(ctx, key, nil))
	}
	return err
}

// leaveCopy saves a copy of the cache in dir, with one entry that was written in the given term.
func leaveCopy(t *testing.T, cluster, dir string, term cache.Reign) {
	t.Helper()
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	c, err := cache.Open(cache.Config{
		Cluster: cluster, Name: "gone", Instance: term.Instance, Dir: dir, Bind: netip.MustParseAddrPort("127.0.0.1:0"),
	})
	if err != nil {
		t.Fatal(err)
	}
	entries, _ := c.Named(cache.DefaultName)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- c.Run(ctx) }()
	err = errors.Join(c.Promote(term), entries.Put(ctx, "k", []byte("v")))
	stop()
	if err := errors.Join(err, <-ended); err != nil {
		t.Fatal(err)
	}
}
