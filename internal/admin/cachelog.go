package admin

import (
	"context"
	"iter"
	"net/http"
)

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

// CacheTerms is like [Client.CacheStats], but also fills [CacheStats].Terms.
func (c *Client) CacheTerms(ctx context.Context) (CacheStats, error) {
	return call[CacheStats](ctx, c, http.MethodGet, "/v1/cache?terms=1", nil)
}
