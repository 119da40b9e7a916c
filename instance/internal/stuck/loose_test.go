package stuck

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

func TestWhatIsSaidOfALooseEnd(t *testing.T) {
	mark, key := ledger.MarkOf("refund", ""), ledger.Key("orders", "o-17", "", "ship", "2")
	effects := []ledger.Effect{
		{Name: "ship", ID: "2", State: ledger.EffectFailed, Unknown: true},
		{Name: mark.Name, ID: mark.ID, State: ledger.EffectCompleted, Result: mark.Value},
		{Name: "refund", State: ledger.EffectCompleted},
	}
	for _, tt := range []struct {
		notes               ledger.Notes
		effects             []ledger.Effect
		status, show, never string
	}{
		{ledger.Notes{Loose: ledger.Loose{Effect: "ship"}}, effects, key, key, "is undone"},
		{ledger.Notes{Loose: ledger.Loose{Effect: "ship"}}, effects, key, key, "profiler.Undo"},
		{ledger.Notes{Loose: ledger.Loose{Effect: "ship"}}, effects[:1], key, "profiler.Undo", "is undone"},
		{ledger.Notes{Loose: ledger.Loose{Effect: "charge"}}, effects[:1], key, key, "is undone"},
		{ledger.Notes{}, effects, "", key, "is undone"},
		{ledger.Notes{}, effects[:1], "", "", key},
		{ledger.Notes{Loose: ledger.Loose{Effect: "charge"}}, nil, `"charge"`, `"charge"`, "key"},
		{
			ledger.Notes{Loose: ledger.Loose{Incomplete: true}}, nil,
			"further messages", "inside its handler", "effect",
		},
		{ledger.Notes{Loose: ledger.Loose{Refused: true}, Unkept: 44}, nil, "44 further", "planned stop", "key"},
		{ledger.Notes{Loose: ledger.Loose{Refused: true}}, nil, "planned stop", "planned stop", "further"},
	} {
		m := &Message{Record: ledger.Record{Key: "o-17", Workflow: "orders"}}
		m.Notes = tt.notes
		m.Effects = tt.effects
		m.State = ledger.StateDone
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
