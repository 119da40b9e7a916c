package consumer

import (
	"context"
	"io"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// The adapters of release 0.8.0 pass over a message exactly if IsFinal is true.
func TestReleasedAdapterTerminatesAGivenUpMessageOnlyAfterACancel(t *testing.T) {
	for adapter, want := range map[string]bool{"natshook": false, "franz": true} {
		_, m := open(t)
		p, _ := profiler.New(profiler.Config{Plugins: []profiler.Plugin{m}})
		w, err := Open(t.Context(), adapter, p.Workflow("orders", profiler.Attempts(1)))
		if err != nil {
			t.Fatal(err)
		}
		try := func() error {
			return w.Try(t.Context(), "o-17", &delivery.Exchange{}, func(context.Context) error { return io.EOF })
		}

		for range 2 {
			if err := try(); err == nil || IsFinal(err) != want {
				t.Errorf("%s: got %v, want an error that is final: %t", adapter, err, want)
			}
		}

		if err := m.ledger.Cancel("o-17"); err != nil {
			t.Fatal(err)
		}
		if err := try(); !IsFinal(err) {
			t.Errorf("%s: got %v after the cancel, want a final error", adapter, err)
		}
	}
}
