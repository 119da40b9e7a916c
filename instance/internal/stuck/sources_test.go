package stuck

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
)

func TestOneLineOfAHeldBackMessageHasBothWaysOut(t *testing.T) {
	source := call.Source{Workflow: "orders", HeldBack: "the message 7", Discard: "nats stream rmm south 7"}
	line := heldBack(notices.Source{Source: source}).Finding(shell.Target{}).Text

	for _, want := range []string{source.HeldBack, source.Discard, "Options.ID"} {
		if !strings.Contains(line, want) {
			t.Errorf("the alarm is %q, want %q in it", line, want)
		}
	}
}
