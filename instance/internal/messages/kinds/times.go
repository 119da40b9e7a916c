package kinds

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// Try is an attempt of a message, or one try of a step, that has ended.
type Try struct {
	// Step is empty for an attempt. A run counts as one attempt, from its start to its end.
	Step string
	// EndedMs is in milliseconds since 1970. TookUs is 0 if the duration is not stored.
	EndedMs, TookUs int64
	HasFailed       bool
}

// Times has what is stored about the attempts and steps of a message.
type Times struct {
	Tries []Try
	Lacks Lacks
	// Scratch is memory into which [Kind].ReadTimes may decode a message. The next message finds it unchanged.
	Scratch record.Record
}

// Lacks says whether the stored times may lack the duration of an attempt, that of a step, or a step's failure.
type Lacks struct{ Attempts, Steps, Failures bool }

// Times returns the times of the entry, whose kind is k. The result is valid until the next call of [Entry.Read].
func (m *Entry) Times(k Kind) *Times {
	if !m.hasTimes {
		if m.times == nil {
			m.times = new(Times)
		}
		m.times.Tries = m.times.Tries[:0]
		m.times.Lacks = Lacks{}
		k.ReadTimes(m, m.times)
		m.hasTimes = true
	}
	return m.times
}
