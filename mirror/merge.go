package mirror

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// merge is the [cache.Format].Merge for messages. current is the master's record of an id, or nil, and diverged is the
// record of the other side of a split. A workflow that has completed the message on either side has completed it in the
// result. The result is nil if neither side has completed anything that matters to the other, or if the values are not
// records of the same message. A record with [Message].PartOf that only the other side has is kept, because its
// producer was allowed to run.
//
// Runs of package flow are not combined, because each consists of several records; see mergeRuns.
func merge(current, diverged []byte) (merged []byte, inFlight bool) {
	theirs, err := Unmarshal(diverged)
	if err != nil {
		return nil, false
	}
	if theirs.Flow() {
		return mergeRuns(current, diverged, &theirs)
	}

	if current == nil {
		hasCompletion := theirs.State == Done || (theirs.State == Failed && len(theirs.DoneBy) > 0)
		if hasCompletion || theirs.PartOf != "" {
			return diverged, false
		}
		return nil, false
	}

	ours, err := Unmarshal(current)
	if err != nil || ours.Flow() {
		return nil, false
	}
	if ours.ID != theirs.ID || delivery.Differ(ours.Stamp, theirs.Stamp) {
		return nil, false
	}

	switch {
	case theirs.supersedes(&ours):
		return theirs.withCompletionsOf(&ours, diverged)
	case ours.supersedes(&theirs):
		return ours.withCompletionsOf(&theirs, current)
	case theirs.State == InFlight && ours.State != InFlight:
		if theirs.wasBegunAgain() || ours.mayHaveRecovered(&theirs) || len(theirs.missingCompletions(&ours)) == 0 {
			return nil, false
		}
		return theirs.withCompletionsOf(&ours, diverged) // another workflow still has to finish
	}
	return ours.withCompletionsOf(&theirs, current)
}

// mergeRuns chooses between two records of a run, of which theirs is the decoded diverged one. That one is taken only
// if it is done, and the master has no record. The master's record stands for both if it is done, or has ended in the
// same way. Otherwise the result is nil.
func mergeRuns(current, diverged []byte, theirs *Message) (merged []byte, inFlight bool) {
	if current == nil && theirs.State == Done {
		return diverged, false
	}

	ours, err := Unmarshal(current)
	if err != nil || !ours.Flow() {
		return nil, false
	}

	standsForBoth := ours.State == Done || ours.State == theirs.State
	if theirs.State != InFlight && standsForBoth {
		return current, false
	}
	return nil, false
}

// supersedes compares two versions of a message from the sides of a split. It reports whether the workflow that is
// still in flight or has failed in other has completed the message in m.
func (m *Message) supersedes(other *Message) bool {
	switch {
	case other.State == Done || other.wasBegunAgain():
		return false
	case m.State == Done && m.Workflow == "": // Settle has ended it; a further attempt may have known that
		return other.Attempts <= max(1, m.Attempts)
	case other.Workflow == "": // 0.13.0 may have stored only the start of a producer so far
		return m.State == Done && len(other.DoneBy) == 0
	}
	return slices.Contains(m.doneBy(), other.Workflow)
}

// mayHaveRecovered compares two versions of a message from the sides of a split: m has ended, and other is in flight.
// It reports whether m's workflow may have taken over the attempt of other, and completed the message in its place. m
// would then have counted that attempt too, so it needs at least as many attempts without a completion as other.
func (m *Message) mayHaveRecovered(other *Message) bool {
	incomplete := func(m *Message) int { return int(m.Attempts) - len(m.doneBy()) }
	return m.State == Done && incomplete(m) >= max(1, incomplete(other))
}

// doneBy returns all workflows that have completed the message.
func (m *Message) doneBy() []string {
	if m.State == Done && m.Workflow != "" {
		return record.WithName(m.DoneBy, m.Workflow, record.MaxDoneBy)
	}
	return m.DoneBy
}

// wasBegunAgain reports whether the last attempt began although the record said that its workflow was done.
func (m *Message) wasBegunAgain() bool {
	return m.Redone || slices.Contains(m.DoneBy, m.Workflow)
}

// missingCompletions returns the workflows that have completed the message according to other, but not according to m.
// It leaves out m's own workflow.
func (m *Message) missingCompletions(other *Message) []string {
	return slices.DeleteFunc(slices.Clone(other.doneBy()), func(name string) bool {
		return name == m.Workflow || slices.Contains(m.DoneBy, name)
	})
}

// withCompletionsOf adds to m the workflows that have completed the message only according to other, and returns the
// new encoding of m. encoded is its present encoding. If there is nothing to add, those bytes are returned unchanged,
// so that they keep the fields of later releases.
func (m *Message) withCompletionsOf(other *Message, encoded []byte) (value []byte, inFlight bool) {
	if missing := m.missingCompletions(other); len(missing) > 0 {
		for _, name := range missing {
			m.DoneBy = record.WithName(m.DoneBy, name, record.MaxDoneBy)
		}
		if b, err := m.AppendBinary(nil); err == nil && len(b) <= cache.MaxValue {
			encoded = b
		}
	}
	return encoded, m.State == InFlight && m.PartOf == "" // the cache never lists a record with PartOf as in flight
}
