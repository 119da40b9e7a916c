package codec

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// A stage is stored as a state, two flags of the journal, the error of a cancel, and the key of a replaced record.

// storedStages has the state and the flags of each stage.
var storedStages = [...]struct {
	state State
	flags uint64
}{
	record.StageNew:       {state: InFlight},
	record.StageActive:    {state: InFlight},
	record.StageFailed:    {state: Failed},
	record.StageGivenUp:   {state: InFlight, flags: flagSetAside},
	record.StageKept:      {state: InFlight, flags: flagSetAside | flagFinal},
	record.StageFinal:     {state: Failed, flags: flagFinal},
	record.StageCancelled: {state: Failed},
	record.StageReplaced:  {state: Failed, flags: flagFinal},
	record.StageDone:      {state: Done},
}

// Stage returns the stage of the message. It ignores the flags that an earlier master has left in another state.
func (m *Envelope) Stage() record.Stage {
	flags := m.journalFlags()
	isFinal := flags&flagFinal != 0
	isSetAside := flags&flagSetAside != 0

	switch {
	case m.State == Done:
		return record.StageDone
	case m.State == InFlight && !isSetAside:
		return record.StageActive
	case m.State == InFlight && isFinal:
		return record.StageKept
	case m.State == InFlight:
		return record.StageGivenUp
	case m.State != Failed:
		return record.StageNew
	case m.Error == cancelledText:
		return record.StageCancelled
	case !isFinal:
		return record.StageFailed
	case isReplacedKey(m.ID, m.Stamp):
		return record.StageReplaced
	}
	return record.StageFinal
}

// setStage stores the state of a stage, and the error that goes with it.
func (m *Envelope) setStage(stage record.Stage, text string) {
	m.State = storedStages[stage].state

	switch {
	case stage == record.StageCancelled:
		m.Error = cancelledText
	case m.State == Failed && text == cancelledText:
		m.Error = text + " (an error of the handler)"
	default:
		m.Error = text
	}
}
