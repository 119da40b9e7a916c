package profiler_test

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestMisplacedRememberWarnsOnce(t *testing.T) {
	var logged []string
	p, _ := profiler.New(profiler.Config{
		Plugins: []profiler.Plugin{keeper{ledger.New(new(memory.Cluster).Promote(false))}},
		Log:     func(text string) { logged = append(logged, text) },
	})

	day := profiler.Remember(24 * time.Hour)
	for _, id := range []string{"o-1", "o-2"} {
		for _, err := range []error{
			p.Workflow("orders", day).Deliver(t.Context(), id, succeed),
			p.Service("validate", day).Do(t.Context(), id, succeed),
			p.Workflow("reported", day).Do(t.Context(), id, succeed),
			p.Workflow("unitless", profiler.Remember(72)).Deliver(t.Context(), id, succeed),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}

	for i, step := range []string{"validate", "reported", "unitless"} {
		if len(logged) != 3 || !strings.Contains(logged[i], step) {
			t.Fatalf("the log has %q", logged)
		}
	}
}
