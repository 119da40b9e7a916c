package profiler

import (
	"context"
	"fmt"
	"log"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

func TestEffectsWithoutAMessageAreLoggedAtALimitedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clear(strayReports.byName)
		var logged strings.Builder
		defer log.SetOutput(log.Writer())
		log.SetOutput(&logged)

		wantNewLines := func(text string, want int) {
			t.Helper()
			if got := strings.Count(logged.String(), text); got != want {
				t.Errorf("the log has %q %d times, want %d times:\n%s", text, got, want, &logged)
			}
			logged.Reset()
		}

		ctx := context.Background()
		watched, _ := delivery.WatchOutside(ctx)
		_, _ = Effect[int](watched, "welcome", "", nil)
		wantNewLines("WARN", 0)

		for range 3 {
			_, _ = Effect[int](ctx, "welcome", "", nil)
			_ = Undo(ctx, "refund", "", nil)
			_ = Each[int](ctx, "rows", nil, 1, nil)
		}
		wantNewLines("an effect never runs", 3)

		time.Sleep(time.Minute)
		_, _ = Effect[int](ctx, "welcome", "", nil)
		wantNewLines("effect=welcome omitted=2", 1)

		clear(strayReports.byName)
		for i := range 50_000 {
			_, _ = Effect[int](ctx, fmt.Sprint("mail-", i), "", nil)
		}
		wantNewLines("an effect never runs", maxStrayNames+1)
	})
}
