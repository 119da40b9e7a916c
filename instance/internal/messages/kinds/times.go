package kinds

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// Times has what is stored about the attempts and steps of a message.
type Times struct {
	Tries []record.Try
	Lacks Lacks
	// BeganMs is the start of the first attempt in milliseconds since 1970, or 0 if that is not known.
	BeganMs int64
	// IsRun says that the message is a run, whose own try has begun at BeganMs, and which only a write can end.
	IsRun bool
	// OmittedAttempts counts the failed attempts that the story has dropped, and OmitsSteps says that the trace has
	// dropped tries. None of those was an extreme.
	OmittedAttempts int
	OmitsSteps      bool
	// Scratch is memory into which [Kind].ReadTimes may decode a message. The next message finds it unchanged.
	Scratch record.Record
}

// Lacks says whether the stored times may lack the longest attempt, the longest try of a step, or all its failures.
type Lacks struct{ Attempts, Steps, Failures bool }

// Times returns the times of the entry, whose kind is k. The result is valid until the next call of [Entry.Read].
func (m *Entry) Times(k Kind) *Times {
	if !m.hasTimes {
		if m.times == nil {
			m.times = new(Times)
		}
		m.times.Tries = m.times.Tries[:0]
		m.times.Lacks = Lacks{}
		m.times.OmittedAttempts = 0
		m.times.OmitsSteps = false
		m.times.IsRun = false
		k.ReadTimes(m, m.times)
		m.hasTimes = true
	}
	return m.times
}
