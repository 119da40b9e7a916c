package profiler_test

import (
	"context"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestEffectFailsUnlessItsEssentialResultIsStored(t *testing.T) {
	type draft struct {
		delivery.Essential
		Path string
	}

	withFileJob(t, func(j *fileJob) {
		write := func(path string) error {
			return j.handle(func(ctx context.Context) error {
				_, err := profiler.Effect(ctx, "write", "", func(context.Context, string) (draft, error) {
					return draft{Path: path}, nil
				})
				return err
			})
		}

		err := write(strings.Repeat("x", ledger.MaxResults))
		if err == nil || !strings.Contains(err.Error(), `"write" is not stored`) {
			j.Errorf("a result above the limit returns %v, want an error that says that it is not stored", err)
		}
		j.wantEnd(write("short"), "done")
	})
}
