package stuck

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func TestMetricsCountTheHalfDoneMessagesOfEachWorkflow(t *testing.T) {
	now := time.Now()
	report := Report{}
	add := func(c Case, workflow string, age time.Duration) {
		report.Add(Trouble{Case: c, Key: "m", Workflow: workflow, Since: now.Add(-age)})
	}
	add(halfDone, "orders", 2*time.Minute)
	add(halfDone, "orders", 3*time.Minute)
	add(dropped, "orders", time.Hour)
	add(partlyDone, "batches", 90*time.Second)
	add(hangs, "mails", time.Hour) // The service works on this one.

	var m promtext.Metrics
	report.Findings(shell.Target{}).WriteMetrics(&m, now)

	isHelp := func(line string) bool { return strings.HasPrefix(line, "#") }
	got := slices.DeleteFunc(strings.Split(strings.TrimSpace(m.String()), "\n"), isHelp)
	want := []string{
		`interlok_ha_half_done_messages{workflow="batches"} 1`,
		`interlok_ha_half_done_messages{workflow="orders"} 3`,
		`interlok_ha_half_done_oldest_seconds{workflow="batches"} 90`,
		`interlok_ha_half_done_oldest_seconds{workflow="orders"} 3600`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("the metrics are %q, want %q", got, want)
	}
}
