package admin

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache"
)

// CacheLog is implemented by [Caches] that give access to positions in their log.
type CacheLog interface {
	// Terms returns the terms of the log, the oldest first.
	Terms() []cache.Term
	// WatchFrom is like [Caches].Watch, but begins with the change after a position.
	WatchFrom(ctx context.Context, name string, at cache.Pos, each func([]CacheChange) bool) error
}

// positionFormat is the format of [CachePage].Position: the epoch and the number of a record.
const positionFormat = "%d-%d"

// FormatPosition returns a position in the log in the format of [CachePage].Position.
func FormatPosition(at cache.Pos) string { return fmt.Sprintf(positionFormat, at.Epoch, at.N) }

// watcher returns the function that watches a cache from a position, or from now on if from is empty.
func (a *api) watcher(from string) (func(context.Context, string, func([]CacheChange) bool) error, error) {
	if from == "" {
		return a.Caches.Watch, nil
	}

	var at cache.Pos
	_, _ = fmt.Sscanf(from, positionFormat, &at.Epoch, &at.N)
	if FormatPosition(at) != from {
		return nil, usage(fmt.Sprintf("%.64q is no position", from), "write the position of a listing, such as 3-1234")
	}

	log, ok := a.Caches.(CacheLog)
	if !ok {
		return nil, noCache()
	}
	return func(ctx context.Context, name string, each func([]CacheChange) bool) error {
		return log.WatchFrom(ctx, name, at, each)
	}, nil
}

// CacheWatchFrom is like [Client.CacheWatch], but begins after the [CachePage].Position of a listing. If the instance
// no longer has that position, the only change has the operation [OpCut].
func (c *Client) CacheWatchFrom(ctx context.Context, name, position string) iter.Seq2[CacheChange, error] {
	return stream[CacheChange](ctx, c, withQuery(entryPath(name, ""), "watch", 1, "from", position), "changes")
}

// CacheWatchPrefix is like [Client.CacheWatchFrom] for the keys that begin with prefix.
func (c *Client) CacheWatchPrefix(ctx context.Context, name, position, prefix string) iter.Seq2[CacheChange, error] {
	path := withQuery(entryPath(name, ""), "watch", 1, "from", position, "prefix", prefix)
	return stream[CacheChange](ctx, c, path, "changes")
}

// matchesPrefix reports whether a watch of the keys that begin with prefix receives the change.
func (c *CacheChange) matchesPrefix(prefix string) bool {
	key, _ := decodeKey(c.Key, c.KeyEncoding)
	return c.Op == OpCut || strings.HasPrefix(key, prefix)
}

// CacheTerms is like [Client.CacheStats], but also fills [CacheStats].Terms.
func (c *Client) CacheTerms(ctx context.Context) (CacheStats, error) {
	return call[CacheStats](ctx, c, http.MethodGet, "/v1/cache?terms=1", nil)
}
