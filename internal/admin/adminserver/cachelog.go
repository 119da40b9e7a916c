package adminserver

import (
	"context"
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// CacheLog is implemented by [Caches] that give access to positions in their log.
type CacheLog interface {
	// Terms returns the terms of the log, the oldest first.
	Terms() []cachetypes.LogTerm
	// WatchFrom is like [Caches].Watch, but begins with the change after a position.
	WatchFrom(ctx context.Context, name string, at cachetypes.Pos, each func([]admin.CacheChange) bool) error
}

// watcher returns the function that watches a cache from a position, or from now on if from is empty.
func (a *api) watcher(from string) (func(context.Context, string, func([]admin.CacheChange) bool) error, error) {
	if from == "" {
		return a.Caches.Watch, nil
	}

	var at cachetypes.Pos
	_, _ = fmt.Sscanf(from, admin.PositionFormat, &at.Epoch, &at.N)
	if admin.FormatPosition(at) != from {
		return nil, admin.Usage(fmt.Sprintf("%.64q is no position", from),
			"write the position of a listing, such as 3-1234")
	}

	log, ok := a.Caches.(CacheLog)
	if !ok {
		return nil, admin.NoCache()
	}
	return func(ctx context.Context, name string, each func([]admin.CacheChange) bool) error {
		return log.WatchFrom(ctx, name, at, each)
	}, nil
}

// matchesPrefix reports whether a watch of the keys that begin with prefix receives the change.
func matchesPrefix(c *admin.CacheChange, prefix string) bool {
	key, _ := admin.DecodeKey(c.Key, c.KeyEncoding)
	return c.Op == admin.OpCut || strings.HasPrefix(key, prefix)
}
