package ledger

// A [Stage] is stored as a state and two flags. This file converts between the two forms.
//
// UPGRADE(0.13.0): That release reads no other form, so a master has to go on writing this one.

// State is the part of a stage that a [Store] keeps outside the journal. All other code uses [Record.Stage].
type State uint8

// These are the stored states.
const (
	StateNew State = iota
	StateInFlight
	StateDone
	StateFailed
	StateCancelled
)

// stageFlags is the part of a stage that the journal stores.
type stageFlags struct{ final, setAside bool }

// storedStages has the stored form of each stage. The key of a replaced record distinguishes it from a final one.
var storedStages = [...]struct {
	state State
	flags stageFlags
}{
	StageActive:    {state: StateInFlight},
	StageFailed:    {state: StateFailed},
	StageGivenUp:   {state: StateInFlight, flags: stageFlags{setAside: true}},
	StageKept:      {state: StateInFlight, flags: stageFlags{setAside: true, final: true}},
	StageFinal:     {state: StateFailed, flags: stageFlags{final: true}},
	StageCancelled: {state: StateCancelled},
	StageReplaced:  {state: StateFailed, flags: stageFlags{final: true}},
	StageDone:      {state: StateDone},
}

// Stage returns the stage of the message. It ignores the flags that an earlier master has left in another state.
func (r *Record) Stage() Stage {
	switch r.State {
	case StateInFlight:
		if !r.flags.setAside {
			return StageActive
		}
		if r.flags.final {
			return StageKept
		}
		return StageGivenUp
	case StateFailed:
		if !r.flags.final {
			return StageFailed
		}
		if r.IsReplaced() {
			return StageReplaced
		}
		return StageFinal
	case StateCancelled:
		return StageCancelled
	case StateDone:
		return StageDone
	}
	return StageNew
}

// encodeStage is the reverse of Stage.
func (r *Record) encodeStage(s Stage) {
	r.State = storedStages[s].state
	r.flags = storedStages[s].flags
}

// NewRecord returns a record that has only a key, a workflow and a stage.
func NewRecord(key, workflow string, s Stage) Record {
	r := Record{Key: key, Workflow: workflow}
	r.encodeStage(s)
	return r
}

// Summary returns what the archive keeps of each journal: the stage of an ended message, and what identifies its
// sender.
func (j *Journal) Summary() Journal {
	return Journal{
		flags:  stageFlags{final: j.flags.final},
		Sender: Sender{Source: j.Source, Fingerprint: j.Fingerprint},
	}
}
