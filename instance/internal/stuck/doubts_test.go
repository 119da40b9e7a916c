package stuck

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

func TestOnlyAMessageThatCanStillRunIsToBeCancelled(t *testing.T) {
	for stage, want := range map[ledger.Stage]bool{
		ledger.StageActive:    true,
		ledger.StageFailed:    true,
		ledger.StageGivenUp:   true,
		ledger.StageFinal:     false,
		ledger.StageCancelled: false,
	} {
		var doubts Doubts
		doubts.Add(ledger.Doubt{Key: "o-17", Stage: stage})

		remedies := string(doubts.Advice(shell.Target{})[0].Remedies)
		if strings.Contains(remedies, "messages cancel") != want {
			t.Errorf("at the stage %v the remedies are %s, want a cancel: %v", stage, remedies, want)
		}
	}
}
