package stuck

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

func TestWhatIsSaidOfALooseEnd(t *testing.T) {
	key := record.Key("orders", "o-17", "", "ship", "2")
	effects := []record.Effect{
		{Name: "ship", ID: "2", State: record.EffectFailed, Unknown: true},
		{Name: "refund", State: record.EffectCompleted},
	}
	for _, tt := range []struct {
		notes               record.Notes
		effects             []record.Effect
		status, show, never string
	}{
		{record.Notes{Loose: record.Loose{Effect: "ship"}}, effects, key, key, "is undone"},
		{record.Notes{Loose: record.Loose{Effect: "ship"}}, effects, key, key, "profiler.Undo"},
		{record.Notes{Loose: record.Loose{Effect: "ship"}}, effects[:1], key, "profiler.Undo", "is undone"},
		{record.Notes{Loose: record.Loose{Effect: "charge"}}, effects[:1], key, key, "is undone"},
		{record.Notes{}, effects, "", key, "is undone"},
		{record.Notes{}, effects[:1], "", "", key},
		{record.Notes{Loose: record.Loose{Effect: "charge"}}, nil, `"charge"`, `"charge"`, "key"},
		{
			record.Notes{Loose: record.Loose{Incomplete: true}}, nil,
			"further messages", "inside its handler", "effect",
		},
		{record.Notes{Loose: record.Loose{Refused: true}, Unkept: 44}, nil, "44 further", "planned stop", "key"},
		{record.Notes{Loose: record.Loose{Refused: true}}, nil, "planned stop", "planned stop", "further"},
	} {
		m := messageAt("o-17", record.StageDone)
		m.Notes = tt.notes
		m.Effects = tt.effects
		if len(tt.effects) > 1 {
			m.Undos = []record.Undo{{Name: "refund"}}
		}
		report, verdict, status := Report{}, Classify(m, time.Now()), ""
		for _, trouble := range verdict.Troubles {
			report.Add(trouble)
			status = findings.Whole(report.Findings(first).Advice[0])
			if !trouble.Case.IsLooseEnd() {
				t.Errorf("%q is no loose end", trouble.Case)
			}
		}
		show := Situation(m, verdict)
		saysAll := strings.Contains(status, tt.status) && strings.Contains(show, tt.show)
		if !saysAll || strings.Contains(status+show, tt.never) {
			t.Errorf("%+v: the status says %q, and show %q", tt, status, show)
		}
	}
}
