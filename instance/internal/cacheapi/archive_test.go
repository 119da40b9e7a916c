package cacheapi

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

func TestRemoveFreesTheIDOfAnArchivedRun(t *testing.T) {
	a := openCache(t, "a", func(c *cache.Config) { c.Dir = t.TempDir() })
	promote(t, a)

	const key = "flow/orders/o-17"
	hashes := []archive.Hash{archive.HashOf(key, "the digest of its input")}
	segment := archive.Segment{Keep: archive.DefaultTime.Milliseconds(), Workflow: []byte("orders")}.Encode(hashes)
	if err := a.Put(t.Context(), archive.Name, archive.SegmentKey(segment), segment, false); err != nil {
		t.Fatal(err)
	}

	if err := a.Remove(t.Context(), cache.DefaultName, key); err != nil {
		t.Errorf("the removal fails: %v", err)
	}
	if items := a.cfg.Cache.Archive().Find(key); len(items) > 0 {
		t.Errorf("the archive still has %+v, want nothing", items)
	}
}

func TestPromiseThatWouldBeIgnoredIsRefused(t *testing.T) {
	a := openCache(t, "a", nil)
	promote(t, a)
	put := func(key string) error { return a.Put(t.Context(), archive.Name, key, []byte("corrected"), false) }
	for _, key := range []string{"remember/3d/orders", "remember/0s/orders", "remember/72h", "remember/orders/72h"} {
		if err := put(key); err == nil || admin.KindOf(err) != admin.KindUsage {
			t.Errorf("the put of %s has returned %v", key, err)
		}
	}
	if err := put("remember/72h/orders"); err != nil || len(a.remembered()) != 1 {
		t.Errorf("the error is %v, and the promises are %+v", err, a.remembered())
	}
}
