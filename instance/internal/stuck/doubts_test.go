package stuck

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestOnlyAMessageThatCanStillRunIsToBeCancelled(t *testing.T) {
	for stage, want := range map[record.Stage]bool{
		record.StageActive:    true,
		record.StageFailed:    true,
		record.StageGivenUp:   true,
		record.StageFinal:     false,
		record.StageCancelled: false,
	} {
		var doubts Doubts
		doubts.Add(record.Doubt{Key: "o-17", Stage: stage})

		remedies := string(doubts.Advice(shell.Target{})[0].Remedies)
		if strings.Contains(remedies, "messages cancel") != want {
			t.Errorf("at the stage %v the remedies are %s, want a cancel: %v", stage, remedies, want)
		}
	}
}
