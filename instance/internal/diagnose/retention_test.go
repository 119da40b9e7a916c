package diagnose

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestAdviceOnRetention(t *testing.T) {
	for c, want := range map[cache.NamedStatus]bool{
		{Retention: time.Minute}:                false,
		{Retention: time.Minute, Forgets: true}: true,
		{Retention: time.Hour, Forgets: true}:   false,
	} {
		f := well()
		f.Cache.Caches = []cache.NamedStatus{c}
		if got := hasKey(f.Status().Advice, admin.Finding{Code: admin.AdviceRetentionShort}); got != want {
			t.Errorf("%+v: advice %v, want %v", c, got, want)
		}
	}
}
