//go:build unix

package adminserver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func serveCaches(t *testing.T, c Caches) *adminclient.Client {
	t.Helper()
	path, _ := serve(t, newFakeNode(), func(s *Server) { s.cfg.Caches = c })
	return adminclient.New(path)
}

func TestClientCache(t *testing.T) {
	system.MostlyWaits(t)
	f := newFakeCaches()
	c, ctx := serveCaches(t, f), t.Context()
	s, err := c.CacheStats(ctx)
	if err != nil || len(s.Caches) != 2 || s.Seq != 1234 {
		t.Fatalf("stats: %+v, %v", s, err)
	}
	const key = "a/b \xff%2F"
	big := make([]byte, 1<<20)
	if err := c.CachePut(ctx, admin.DefaultCache, key, big, true, time.Minute); err != nil {
		t.Fatal(err)
	}
	i, err := c.CacheGet(ctx, admin.DefaultCache, key, false)
	if err != nil || !i.InFlight || i.Size != len(big) {
		t.Fatalf("get: %d bytes, %v", i.Size, err)
	}
	if raw, err := i.RawValue(); err != nil || string(raw) != string(big) {
		t.Errorf("the value came back with %d bytes, %v", len(raw), err)
	}
	p, err := c.CacheList(ctx, admin.DefaultCache, admin.CacheQuery{State: "in-flight", Limit: 5})
	if err != nil || len(p.Entries) != 1 || p.Total != 10 {
		t.Errorf("list: %+v, %v", p, err)
	}
	p, err = apitest.InFlight(ctx, c, admin.CacheQuery{After: "\xfe"})
	if err != nil || p.Cache != admin.DefaultCache || len(p.Entries) != 0 {
		t.Errorf("in flight: %+v, %v", p, err)
	}
	if err := c.CacheRemove(ctx, admin.DefaultCache, key, false, 0); err != nil {
		t.Error(err)
	}
	if err := c.CacheRemove(ctx, admin.DefaultCache, key, true, 0); err != nil {
		t.Error(err)
	}
	if _, err := c.CacheGet(ctx, admin.DefaultCache, key, false); admin.KindOf(err) != admin.KindUnknown {
		t.Errorf("get of what was removed: %v", err)
	}
	if i, err := c.CacheGet(ctx, admin.DefaultCache, "digest", false); admin.KindOf(err) != admin.KindUnknown {
		t.Errorf("get of a key that is also a path: %+v, %v", i, err)
	}
	if err := c.CachePut(ctx, admin.DefaultCache, "k", make([]byte, maxValueBody+1), false,
		0); admin.KindOf(err) != admin.KindTooLarge {
		t.Errorf("a put of too much: %v", err)
	}
	if err := c.CachePut(ctx, admin.DefaultCache, "", nil, false, 0); admin.KindOf(err) != admin.KindUsage {
		t.Errorf("a put without key: %v", err)
	}
	f.change(func() { f.full = true })
	if err := c.CachePut(ctx, admin.DefaultCache, "k", nil, true,
		time.Nanosecond); admin.KindOf(err) != admin.KindFull {
		t.Errorf("a put without room: %v", err)
	}
}

func TestClientWatch(t *testing.T) {
	f := newFakeCaches()
	f.changes = []admin.CacheChange{
		cacheentry.DescribeChange(admin.DefaultCache, 7, admin.OpPut, "m-1", []byte("v"), true),
		cacheentry.DescribeChange(admin.DefaultCache, 8, admin.OpRemove, "\xff", nil, false),
	}
	c := serveCaches(t, f)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	n := 0
	for e, err := range c.CacheWatch(ctx, admin.DefaultCache, "", "") {
		if err != nil {
			t.Fatal(err)
		}
		if n++; n == 2 {
			if e.Seq != 8 || e.Op != admin.OpRemove || e.KeyEncoding != "base64" || e.Time.IsZero() {
				t.Errorf("got %+v", e)
			}
			cancel()
		}
	}
	if n != 2 {
		t.Errorf("%d changes, want 2", n)
	}

	// A reader that lags is told so.
	f.change(func() { f.lagged = errors.New("the reader was too slow; changes were lost") })
	var last admin.CacheChange
	var ended error
	for e, err := range c.CacheWatch(t.Context(), admin.DefaultCache, "", "") {
		if ended = err; err == nil {
			last = e
		}
	}
	if last.Op != admin.OpCut || !strings.Contains(last.Detail, "too slow") ||
		admin.KindOf(ended) != admin.KindNotReached {
		t.Errorf("the stream ended with %+v and %v", last, ended)
	}
	for _, err := range c.CacheWatch(t.Context(), "none", "", "") {
		if admin.KindOf(err) != admin.KindUnknown {
			t.Errorf("a cache that is not there: %v", err)
		}
	}
}

// A watcher of a cache in which nothing happens knows that it listens.
func TestWatchAnswersAtOnce(t *testing.T) {
	c := serveCaches(t, newFakeCaches())
	conn := dial(t, c.Path())
	fmt.Fprint(conn, "GET /v1/cache/FAILOVER_CACHE?watch=1 HTTP/1.1\r\nHost: x\r\nAccept: text/event-stream\r\n\r\n")
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != 200 || resp.Header.Get("Content-Type") != "text/event-stream" {
		t.Errorf("got %s, %v", resp.Status, resp.Header)
	}
}
