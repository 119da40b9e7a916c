package workflows

import (
	"errors"
	"net/netip"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/testkit"
)

// OpenTestCache is a [testkit.OpenCache]. Package flowtest has the same function, so change both.
func OpenTestCache() (testkit.LoneCache, error) {
	began := time.Now()
	c, err := cache.Open(cache.Config{
		Cluster:     "test",
		Name:        "test",
		Network:     testkit.NoNetwork{},
		Bind:        netip.MustParseAddrPort("127.0.0.1:0"),
		MaxBytes:    testkit.MaxBytes,
		MaxInFlight: testkit.MaxInFlight,
		RingBytes:   testkit.RingBytes,
		Format:      cache.Format{Awaited: codec.IsChildKey, PartPrefix: codec.NotePrefix},
		Now:         func() time.Duration { return time.Since(began) },
	})
	if err != nil {
		return testkit.LoneCache{}, err
	}

	entries, err := c.Named(cache.DefaultName)
	if err == nil {
		err = c.Promote(cache.Reign{Epoch: 1, Instance: c.Instance()})
	}
	if err != nil {
		return testkit.LoneCache{}, errors.Join(err, c.Close())
	}
	return testkit.LoneCache{Cache: c.Internal(), Entries: entries, Close: c.Close}, nil
}
