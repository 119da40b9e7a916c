package adminclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// Backup passes a backup of all caches to read. [cache.NewBackupReader] can verify it. An instance that is not in sync
// refuses.
func (c *Client) Backup(ctx context.Context, read func(io.Reader) error) error {
	return c.do(ctx, http.MethodGet, "/v1/backup", nil, read)
}

// CacheExportAll is like [Client.CacheExport] for all caches, at one position.
func (c *Client) CacheExportAll(ctx context.Context, w io.Writer) error {
	return c.do(ctx, http.MethodGet, "/v1/export", nil, func(r io.Reader) error {
		_, err := io.Copy(w, r)
		return err
	})
}

// withQuery appends a query string to path. params holds alternating names and values. Parameters with a zero
// value are omitted.
func withQuery(path string, params ...any) string {
	v := url.Values{}
	for i := 0; i+1 < len(params); i += 2 {
		if !reflect.ValueOf(params[i+1]).IsZero() {
			v.Set(fmt.Sprint(params[i]), fmt.Sprint(params[i+1]))
		}
	}
	return path + "?" + v.Encode()
}

// cacheQueryPath returns path with q appended as query parameters.
func cacheQueryPath(q admin.CacheQuery, path string) string {
	after, encoding := admin.EncodeKey(q.After)
	return withQuery(path,
		"after", after,
		"afterEncoding", encoding,
		"order", q.Order,
		"state", q.State,
		"workflow", q.Workflow,
		"orphans", q.Orphans,
		"limit", min(max(q.Limit, 0), admin.MaxPage),
		"olderMs", max(q.OlderMs, 0),
		"lastMs", max(q.LastMs, 0),
		"prefix", q.Prefix,
	)
}

// entryPath returns the URL path of a cache entry. If key is empty, it returns the cache's own URL path.
func entryPath(cache, key string) string {
	path := "/v1/cache/" + url.PathEscape(cache)
	if key != "" {
		path += "/" + url.PathEscape(key)
	}
	return path
}

// CacheStats returns the state of the instance's caches, and of their replication.
func (c *Client) CacheStats(ctx context.Context) (admin.CacheStats, error) {
	return call[admin.CacheStats](ctx, c, http.MethodGet, "/v1/cache", nil)
}

// CacheList returns one page of a cache. If Limit is 0, the instance chooses the length of the page.
func (c *Client) CacheList(ctx context.Context, cache string, q admin.CacheQuery) (admin.CachePage, error) {
	return call[admin.CachePage](ctx, c, http.MethodGet, cacheQueryPath(q, entryPath(cache, "")), nil)
}

// CacheExport writes all entries of a cache to w, each as a [admin.CacheLine].
func (c *Client) CacheExport(ctx context.Context, name string, w io.Writer) error {
	return c.do(ctx, http.MethodGet, entryPath(name, "")+"?export=1", nil, func(r io.Reader) error {
		_, err := io.Copy(w, r)
		return err
	})
}

// CacheImport writes exported entries, one per line, to the master. Send a large export in batches of about 1
// MiB; the server rejects more than 8 MiB. The entries go into the named cache or, if name is empty, into the
// cache that each line names. CacheImport stops at the first error, and returns the number of lines written.
func (c *Client) CacheImport(
	ctx context.Context, name string, lines []byte, timeout time.Duration,
) (written int, err error) {
	path := withQuery("/v1/cache", "cache", name, "timeoutMs", timeoutMs(timeout))
	answer, err := call[admin.Imported](ctx, c, http.MethodPost, path, lines)
	if e, ok := errors.AsType[*admin.Error](err); ok {
		return e.Taken, err
	}
	return answer.Written, err
}

// CacheVerify makes the instance compare the copies of a cache on all instances.
func (c *Client) CacheVerify(ctx context.Context, name string) (cachetypes.Comparison, error) {
	return call[cachetypes.Comparison](ctx, c, http.MethodGet, entryPath(name, "digest")+"?copies=1", nil)
}

// CacheGet returns one entry with its value. If orphan is true, it returns the newest orphan of the key
// instead. An orphan is an entry that a deposed master wrote but did not replicate.
func (c *Client) CacheGet(ctx context.Context, cache, key string, orphan bool) (admin.CacheItem, error) {
	// The key "digest" has the same URL path as CacheVerify's request. Always send the "orphan" parameter,
	// even if it is false, so that the server knows that the entry is meant.
	return callEntry[admin.CacheItem](ctx, c, http.MethodGet, cache, key, nil, "orphan", strconv.FormatBool(orphan))
}

// CachePut writes an entry. Only the master accepts it. timeout limits how long the instance waits for free
// space and for the slaves; with 0 the instance chooses it.
func (c *Client) CachePut(
	ctx context.Context, cache, key string, value []byte, inFlight bool, timeout time.Duration,
) error {
	_, err := callEntry[admin.Written](ctx, c, http.MethodPut, cache, key, value,
		"inFlight", inFlight, "timeoutMs", timeoutMs(timeout))
	return err
}

// CacheRemove removes an entry. If orphan is true, it keeps the entry, and removes the orphans of the key:
// entries that deposed masters wrote but did not replicate. Only the master accepts this.
func (c *Client) CacheRemove(ctx context.Context, cache, key string, orphan bool, timeout time.Duration) error {
	_, err := callEntry[admin.Written](ctx, c, http.MethodDelete, cache, key, nil,
		"orphan", orphan, "timeoutMs", timeoutMs(timeout))
	return err
}

// callEntry sends a request about one cache entry. params holds query parameters, as for withQuery.
func callEntry[T any](
	ctx context.Context, c *Client, method, cache, key string, value []byte, params ...any,
) (answer T, err error) {
	if key == "" { // with an empty key the path would mean the whole cache
		return answer, admin.Usage("the key is empty", "")
	}
	return call[T](ctx, c, method, withQuery(entryPath(cache, key), params...), value)
}

// Pages iterates over all pages of a list, starting at the page that q selects. The ask callback fetches one
// page.
func Pages(q admin.CacheQuery, ask func(admin.CacheQuery) (admin.CachePage, error)) iter.Seq2[admin.CachePage, error] {
	return func(yield func(admin.CachePage, error) bool) {
		for {
			p, err := ask(q)
			if !yield(p, err) || err != nil || p.Next == "" {
				return
			}

			q.Order = p.Order
			if q.After, err = admin.DecodeKey(p.Next, p.NextEncoding); err != nil {
				yield(admin.CachePage{}, fmt.Errorf("cannot decode the key of the next page: %w", err))
				return
			}
		}
	}
}

// CacheWatch streams the changes of a cache's keys that begin with prefix. It begins after position, which is the
// [admin.CachePage].Position of a listing, or at once if that is empty. If the instance no longer has that position,
// the only change has the operation [admin.OpCut]. When ctx ends, the sequence ends without an error. When the instance
// stops or the reader is too slow, it ends with an error.
func (c *Client) CacheWatch(ctx context.Context, name, position, prefix string) iter.Seq2[admin.CacheChange, error] {
	path := withQuery(entryPath(name, ""), "watch", 1, "from", position, "prefix", prefix)
	return readLines[admin.CacheChange](ctx, c, path, "changes")
}

// readLines yields the JSON objects of a streamed answer.
func readLines[T any](ctx context.Context, c *Client, path, what string) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		err := c.do(ctx, http.MethodGet, path, nil, func(r io.Reader) error {
			for answer := json.NewDecoder(r); ; {
				var item T
				if err := answer.Decode(&item); err != nil {
					detail := "the stream of " + what + " ended: the instance is gone or has cut it off"
					return &admin.Error{Kind: admin.KindNotReached, Detail: detail, Err: err}
				}

				if !yield(item, nil) {
					return nil
				}
			}
		})

		if err != nil && ctx.Err() == nil {
			yield(*new(T), err)
		}
	}
}

// CacheTerms is like [Client.CacheStats], but also fills [admin.CacheStats].Terms.
func (c *Client) CacheTerms(ctx context.Context) (admin.CacheStats, error) {
	return call[admin.CacheStats](ctx, c, http.MethodGet, "/v1/cache?terms=1", nil)
}
