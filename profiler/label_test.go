package profiler_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestNinthLabelIsLeftOutWithAWarning(t *testing.T) {
	showRule(t, "only the first new name beyond the limit is logged", func(r *rig) {
		r.equal(r.deliver(func(ctx context.Context) error {
			for i := range 2 * record.MaxLabels {
				profiler.Label(ctx, fmt.Sprint(i%record.MaxLabels), "")
			}
			r.equal(r.log.String(), "")

			profiler.Label(ctx, "ninth", "")
			profiler.Label(ctx, "tenth", "")
			return nil
		}), nil)

		if log := r.log.String(); !strings.Contains(log, `"ninth"`) || strings.Contains(log, "tenth") {
			r.Errorf("the log is %q, want only the ninth label", log)
		}
	})
}
