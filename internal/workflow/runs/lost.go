package runs

import (
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// markRepeats marks the completed steps that the program may run again. If the result of a step could not be stored,
// the journal has a placeholder, and a run that later needs the result is given up. When an operator then retries the
// run, all steps with such a placeholder may run again, although the reason names only one.
func markRepeats(events []Event, outcomes map[string]flowapi.Outcome) {
	repeats := map[string]bool{} // by step with a lost result: whether a retry has allowed it to run again
	needed := false              // whether the run was last given up for a lost result
	for _, e := range events {
		switch {
		case e.Type == EventCompleted && flowapi.IsLost(e.Value):
			repeats[e.Step] = false
		case e.Type == EventCompleted:
			delete(repeats, e.Step)
		case e.Type == flowapi.GivenUp:
			needed = codec.RunReasonOf(e.Error) == record.LostResult
		case e.Type == EventRetried && needed:
			needed = false
			for slot := range repeats {
				repeats[slot] = true
			}
		}
	}

	for slot, repeat := range repeats {
		if o := outcomes[slot]; o.State == flowapi.Done {
			o.Repeat = repeat
			outcomes[slot] = o
		}
	}
}
