package flowapi

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestScheduleWhenTheClocksChange(t *testing.T) {
	for _, tt := range []struct{ cron, zone, from, want string }{
		{"30 2 * * *", "Europe/Berlin", "2026-03-28T12:00:00Z", "29 01:30, 30 00:30, 31 00:30"},
		{"30 2 * * *", "Europe/Berlin", "2026-03-29T01:10:00Z", "29 01:30, 30 00:30, 31 00:30"},
		{"30 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00Z", "25 01:30, 26 01:30, 27 01:30"},
		{"30 2 * * *", "America/New_York", "2026-03-07T12:00:00Z", "08 07:30, 09 06:30, 10 06:30"},
		{"30 1 * * *", "America/New_York", "2026-10-31T12:00:00Z", "01 05:30, 02 06:30, 03 06:30"},
		{"30 * * * *", "Europe/Berlin", "2026-10-25T00:00:00Z", "25 00:30, 25 01:30, 25 02:30"},
		{"@hourly", "Europe/Berlin", "2026-03-28T23:30:00Z", "29 00:00, 29 01:00, 29 02:00"},
	} {
		s, err := Workflow{Cron: tt.cron, Zone: tt.zone}.Schedule()
		if err != nil {
			t.Fatal(err)
		}
		at, _ := time.Parse(time.RFC3339, tt.from)
		var due []string
		for range 3 {
			at = s.Next(at)
			due = append(due, at.UTC().Format("02 15:04"))
		}
		if got := strings.Join(due, ", "); got != tt.want {
			t.Errorf("the due times of %+v are %s, want %s", tt, got, tt.want)
		}
	}
}

func TestInvalidWorkflows(t *testing.T) {
	for says, w := range map[string][]Workflow{
		"no workflow":        nil,
		"defined twice":      {{Name: "a"}, {Name: "a"}},
		"slash":              {{Name: "a/b"}},
		"control characters": {{Name: "a\n"}},
		"negative":           {{Name: "a", Concurrency: -1}},
		"has no time zone":   {{Name: "a", Cron: "@daily"}},
		"only a time zone":   {{Name: "a", Zone: "UTC"}},
		"not known here":     {{Name: "a", Cron: "@daily", Zone: "Local"}},
		"given separately":   {{Name: "a", Cron: "TZ=UTC", Zone: "UTC"}},
		"never due":          {{Name: "a", Cron: "0 0 30 2 *", Zone: "UTC"}},
		"no fixed due times": {{Name: "a", Cron: "@every 1h", Zone: "UTC"}},
		"above maximum":      {{Name: "a", Cron: "61 * * * *", Zone: "UTC"}},
	} {
		if err := (Work{Workflows: w}).Check(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%+v: %v, want %q", w, err, says)
		}
	}
}
