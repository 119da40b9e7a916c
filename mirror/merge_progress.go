package mirror

import (
	"bytes"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// messageOwner is the [cachetypes.Owner] of the messages. It compares two versions of which neither is done, and leaves
// the others to merge.
type messageOwner struct{ *Mirror }

// WhileIdle implements [cachetypes.Owner].
func (m messageOwner) WhileIdle(key string, settle func() bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.ledger.Holds(key) && settle() {
		m.ledger.Reindex(key)
	}
}

// Compare implements [cachetypes.Owner].
func (messageOwner) Compare(ours, theirs cachetypes.Side) *cachetypes.Verdict {
	own, ownErr := Unmarshal(ours.Value)
	other, err := Unmarshal(theirs.Value)
	isUnreadable := err != nil || (ownErr != nil && !ours.IsArchived)
	if ours.IsMissing || isUnreadable || other.PartOf != "" {
		return nil
	}

	// Format.Merge decides about a message that either side has completed.
	isDone := own.State == Done || other.State == Done
	if isDone || own.supersedes(&other) || other.supersedes(&own) {
		return nil
	}

	a := codec.Load(other.ID, ours.Value)
	b := codec.Load(other.ID, theirs.Value)
	hasSameInput := bytes.Equal(own.Payload, other.Payload) && !delivery.Differ(a.Fingerprint, b.Fingerprint)
	hasSameOrigin := a.Kind == b.Kind && own.Workflow == other.Workflow && !delivery.Differ(a.Stamp, b.Stamp)
	isSame := hasSameOrigin && hasSameInput
	isBegunAgain := ours.WasRemoved || own.wasBegunAgain() || other.wasBegunAgain()
	if !ours.IsArchived && (!isSame || isBegunAgain) {
		a = codec.Load(other.ID, nil) // No progress of the master's version stands for any of the other.
	}

	// If the master has not touched the message since the fork, the other version has come from its own.
	lacksProgress := !a.HasProgressOf(&b)
	isComparable := isSame && !isBegunAgain && !ours.IsArchived
	isOtherAhead := ours.IsUnchanged || (lacksProgress && b.HasProgressOf(&a))
	switch {
	case isComparable && isOtherAhead:
		if !ours.IsUnchanged {
			b.AddDoubtsOf(&a)
		}
		return verdictFor(&b, &own)
	case lacksProgress:
		return &cachetypes.Verdict{Writes: completionsToAdd(ours, &own, &other), IsLost: true}
	case isComparable && a.AddDoubtsOf(&b):
		return verdictFor(&a, &other)
	case isComparable && !b.HasProgressOf(&a):
		return &cachetypes.Verdict{Writes: completionsToAdd(ours, &own, &other)}
	}
	return nil
}

// completionsToAdd returns the write that keeps the master's version, if only the other one knows of a workflow that
// has completed the message.
func completionsToAdd(ours cachetypes.Side, own, other *Message) []cachetypes.Write {
	if ours.IsArchived || delivery.Differ(own.Stamp, other.Stamp) || len(own.missingCompletions(other)) == 0 {
		return nil
	}

	value, inFlight := own.withCompletionsOf(other, ours.Value)
	return []cachetypes.Write{{Key: own.ID, Value: value, InFlight: inFlight}}
}

// verdictFor returns the verdict that stores the winner, with the workflows that have completed the loser.
func verdictFor(winner *record.Record, loser *Message) *cachetypes.Verdict {
	envelope := winner.Stored.(*codec.Envelope)
	envelope.SetRecord(winner, new([]byte))
	for _, name := range loser.DoneBy {
		envelope.DoneBy = record.WithName(envelope.DoneBy, name, record.MaxDoneBy)
	}

	value, err := envelope.MarshalBinary()
	if err != nil || len(value) > cache.MaxValue {
		return &cachetypes.Verdict{IsLost: true}
	}

	write := cachetypes.Write{Key: envelope.ID, Value: value, InFlight: envelope.StaysInFlight()}
	return &cachetypes.Verdict{Writes: []cachetypes.Write{write}}
}
