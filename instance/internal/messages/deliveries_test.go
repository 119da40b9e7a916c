package messages

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

func TestShowNamesTheCrashesOfAMessageThatKillsItsProcess(t *testing.T) {
	m := newMaster(t)
	l := m.cfg.Mirror.Deliveries().(ledger.Keeper).Ledger()
	for attempt, want := range []bool{false, false, true} {
		dying := l.NewSession()
		if _, err := dying.Call(&call.Begin{Workflow: "orders", Message: "poison"}); err != nil {
			t.Fatal(err)
		}
		dying.Close()
		if d := m.show("poison", false); strings.Contains(d.Now, "cut off") != want {
			t.Errorf("after %d crashes it says %q", attempt+1, d.Now)
		}
	}
}
