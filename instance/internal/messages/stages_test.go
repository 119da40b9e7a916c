package messages

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// fillStages creates a message in each stage but the first, and returns their keys.
func (m *master) fillStages() map[record.Stage]string {
	program := m.cfg.Ledger.NewSession()
	deliver := func(begin call.Begin, end call.Outcome) string {
		begin.Workflow = "orders"
		program.Post(&begin)
		program.Post(&call.Effect{Name: "charge"})
		program.Post(&call.End{Outcome: end, Counts: true})
		return begin.Message
	}

	m.must(m.cfg.Ledger.Drop(deliver(call.Begin{Message: "dropped"}, call.Failed)))
	m.must(m.cfg.Ledger.Cancel(deliver(call.Begin{Message: "cancelled"}, call.Failed)))
	m.deliver("a.csv", (&splitFile{second: errDeclined}).handle)
	deliver(call.Begin{Message: "t/0/1", Stamp: "1"}, call.Failed)

	return map[record.Stage]string{
		record.StageActive:    deliver(call.Begin{Message: "active"}, call.Failed),
		record.StageFailed:    "dropped",
		record.StageGivenUp:   deliver(call.Begin{Message: "poison", Attempts: 1}, call.Failed),
		record.StageKept:      "a.csv",
		record.StageFinal:     deliver(call.Begin{Message: "declined"}, call.Permanent),
		record.StageCancelled: "cancelled",
		record.StageReplaced:  "t/0/1 (replaced 1)",
		record.StageDone:      deliver(call.Begin{Message: "t/0/1", Stamp: "2"}, call.Completed),
	}
}

func TestPictureOfTheStagesHasTheStatesThatListsPrint(t *testing.T) {
	m := newMaster(t)
	page, err := os.ReadFile("../../../docs/reference/deliver.md")
	m.must(err)

	for stage, key := range m.fillStages() {
		f, _ := m.get(key)
		state := m.show(key, true).State
		if got := f.Stage(); got != stage || state != f.StateOfStage() {
			t.Errorf("%s is %v and listed as %s, want %v and %s", key, got, state, stage, f.StateOfStage())
		}

		box := fmt.Sprintf(`%v["%s (%[1]v)"]`, stage, state)
		if state == stage.String() {
			box = fmt.Sprintf(`%v["%s"]`, stage, state)
		}
		if !strings.Contains(string(page), box) {
			t.Errorf("the picture lacks the box %s", box)
		}
	}
}

func TestOnlyAPendingMessageCanBeCancelled(t *testing.T) {
	m := newMaster(t)
	for stage, key := range m.fillStages() {
		if _, err := m.Cancel(t.Context(), admin.MessageRef{ID: key}); (err == nil) != stage.IsPending() {
			t.Errorf("a cancel in the stage %v returns %v, want success = %v", stage, err, stage.IsPending())
		}
	}
}

func TestDashboardOffersEachFilter(t *testing.T) {
	page, err := os.ReadFile("../../../internal/admin/adminserver/dashboard/index.html")
	if err != nil {
		t.Fatal(err)
	}

	for _, name := range delivery.FilterNames() {
		if option := "<option>" + name + "</option>"; !strings.Contains(string(page), option) {
			t.Errorf("the dashboard lacks %s", option)
		}
	}
}
