package testkit

import (
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// These are the limits of the cache under an engine.
const (
	MaxBytes    = 1 << 30
	MaxInFlight = 100_000
	RingBytes   = 1 << 20
)

// LoneCache is a master's cache without peers, sockets or files.
type LoneCache struct {
	Cache   runs.Cache
	Entries runs.Entries
	Close   func() error
}

// OpenCache opens a new cache on [NoNetwork], and makes it master. The caller supplies it, because this package may not
// import package cache.
type OpenCache func() (LoneCache, error)

// loneMaster runs the engine on a LoneCache.
type loneMaster struct {
	runs.Skipping
	closeCache func() error
}

// openLoneMaster returns a master whose term has begun.
func openLoneMaster(open OpenCache) (*loneMaster, error) {
	c, err := open()
	if err != nil {
		return nil, err
	}

	e := runs.New(runs.Config{
		Cache:    c.Cache,
		Entries:  c.Entries,
		Instance: "test",
		Master:   func() bool { return true },
		Other:    func() string { return "" },
	})
	return &loneMaster{e.OpenSkipping(), c.Close}, nil
}

// Close ends the term, and drops all runs.
func (m *loneMaster) Close() error {
	m.End()
	return m.closeCache()
}
