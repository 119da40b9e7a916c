package cacheapi

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/archive"
)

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
