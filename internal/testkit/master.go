package testkit

import (
	"errors"
	"net/netip"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/runs"
)

// loneMaster runs the engine on a cache that has no peers, sockets or files.
type loneMaster struct {
	runs.Skipping
	cache *cache.Cache
}

// openLoneMaster returns a master whose term has begun.
func openLoneMaster() (*loneMaster, error) {
	began := time.Now()
	c, err := cache.Open(cache.Config{
		Cluster:     "test",
		Name:        "test",
		Network:     noNetwork{},
		Bind:        netip.MustParseAddrPort("127.0.0.1:0"),
		MaxBytes:    1 << 30,
		MaxInFlight: 100_000,
		RingBytes:   1 << 20,
		Awaited:     runs.IsChild,
		PartPrefix:  codec.NotePrefix,
		Now:         func() time.Duration { return time.Since(began) },
	})
	if err != nil {
		return nil, err
	}
	e, err := engineOn(c)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &loneMaster{e.OpenSkipping(), c}, nil
}

func engineOn(c *cache.Cache) (*runs.Engine, error) {
	if err := c.Promote(cache.Reign{Epoch: 1, Instance: c.Instance()}); err != nil {
		return nil, err
	}
	return runs.New(runs.Config{
		Cache:    c,
		Instance: "test",
		Master:   func() bool { return true },
		Other:    func() string { return "" },
	})
}

// Close ends the term, and drops all runs.
func (m *loneMaster) Close() error {
	m.End()
	return m.cache.Close()
}
