package runs

import (
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestScheduleSkipsAndWarns(t *testing.T) {
	for _, tt := range []struct {
		cron, warns string
		pause       time.Duration
		runs        int
	}{
		{"@hourly", "", 5*time.Hour + 30*time.Second, 1},
		{"* * * * * *", "", 30 * time.Second, 1},
		{"*/90 * * * *", `"Mon 2026-06-01 03:00:00 CEST","Mon 2026-06-01 04:00:00 CEST"`, 302 * time.Minute, 0},
	} {
		a, _ := pair(t, nil)
		var log strings.Builder
		term := newTerm(&Config{Cache: a.cache(), Spec: a.cfg.Spec, Log: zerolog.New(&log)}, a.store)
		q, began := term.queue("report"), time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
		q.settings = flowapi.Workflow{Name: q.name, Cron: tt.cron, Zone: "Europe/Berlin", SkipMissed: true}
		q.schedule.times, _ = q.settings.Schedule()
		q.workers = []*worker{{}}
		term.startDue(q, began)
		term.startDue(q, began.Add(tt.pause))
		warnings := strings.Count(log.String(), `"warn"`)
		if len(term.runs) != tt.runs || warnings != min(1, len(tt.warns)) || !strings.Contains(log.String(), tt.warns) {
			t.Errorf("%+v: %d runs, and the log %s", tt, len(term.runs), &log)
		}
	}
}
