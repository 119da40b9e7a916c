package cachetest

import (
	"context"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

func withNotices(cfg *cache.Config) { cfg.NoteList = func(cache.Pos) {} }

func TestIdleSlaveGetsQuickPingsOnlyIfItNeedsTheEcho(t *testing.T) {
	const pingSize = 80 // A ping has a few more bytes than this.
	onlyOn := func(name string) func(*cache.Config) {
		return func(cfg *cache.Config) {
			if cfg.Name == name {
				withNotices(cfg)
			}
		}
	}

	for name, c := range map[string]struct {
		change    func(*cache.Config)
		wantQuick bool
	}{
		"both have notices":   {change: withNotices},
		"only the master has": {change: onlyOn("a"), wantQuick: true},
		"only the slave has":  {change: onlyOn("b"), wantQuick: true},
	} {
		t.Run(name, func(t *testing.T) {
			lab(t, 2, LabConfig{Change: c.change}, func(_ *Lab, at []*Instance) {
				received := func() uint64 { return at[1].Cache.Status().Counters.BytesReceived }
				before := received()
				time.Sleep(10 * time.Second)

				pings := (received() - before) / pingSize
				if pings < 9 || (pings > 20) != c.wantQuick {
					t.Errorf("about %d pings in 10 s, want 20 a second = %v, and otherwise one", pings, c.wantQuick)
				}
			})
		})
	}
}

func TestPutWaitsOneSocketTimeoutForASlaveThatFrozeWhileIdle(t *testing.T) {
	for frozenFor := time.Duration(0); frozenFor < 2*time.Second; frozenFor += 170 * time.Millisecond {
		lab(t, 2, LabConfig{Change: withNotices}, func(l *Lab, at []*Instance) {
			l.Stall(at[1])
			time.Sleep(frozenFor)

			named, _ := at[0].Cache.Named("sync")
			began := time.Now()
			err := named.Remove(context.Background(), "k")
			if took := time.Since(began); err != nil || took > 201*time.Millisecond {
				t.Errorf("frozen for %v: the write returns %v after %v, want nil within 200ms", frozenFor, err, took)
			}
			l.Wake(at[1])
		})
	}
}
