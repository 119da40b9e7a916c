package mirror

import (
	"bytes"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// messageOwner is the [cachetypes.Owner] of the messages. It leaves to merge the versions whose comparison shows
// nothing that an operator has to know.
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

	a := codec.Load(other.ID, ours.Value)
	b := codec.Load(other.ID, theirs.Value)
	hasSameInput := bytes.Equal(own.Payload, other.Payload) && !delivery.Differ(a.Fingerprint, b.Fingerprint)
	hasSameOrigin := a.Kind == b.Kind && own.Workflow == other.Workflow && !delivery.Differ(a.Stamp, b.Stamp)
	isSame := hasSameOrigin && hasSameInput
	isBegunAgain := ours.WasRemoved || own.wasBegunAgain() || other.wasBegunAgain()

	switch {
	case ours.IsArchived && own.State == Done && a.LacksSetbackOf(&b):
		return &cachetypes.Verdict{IsLost: true}
	case own.State == Done || other.State == Done:
		isOtherWork := !hasSameOrigin || isBegunAgain
		if isOtherWork || ours.IsArchived || ours.IsUnchanged {
			return nil
		}
		return compareWithDone(&a, &b)
	case own.supersedes(&other) || other.supersedes(&own):
		return nil
	}

	if !ours.IsArchived && (!isSame || isBegunAgain) {
		a = codec.Load(other.ID, nil) // No progress of the master's version stands for any of the other.
	}

	// If the master has not touched the message since the fork, the other version has come from its own.
	lacksProgress := !a.HasProgressOf(&b)
	isComparable := isSame && !isBegunAgain && !ours.IsArchived
	isOtherAhead := ours.IsUnchanged || (lacksProgress && b.HasProgressOf(&a))
	if isComparable && isOtherAhead {
		if !ours.IsUnchanged {
			addRepeats(&b, &a)
			b.AddDoubtsOf(&a)
		}
		return verdictFor(&b, &a)
	}

	hasRepeats := isComparable && addRepeats(&a, &b)
	hasDoubts := isComparable && !lacksProgress && a.AddDoubtsOf(&b)
	switch {
	case hasRepeats || hasDoubts:
		verdict := verdictFor(&a, &b)
		verdict.IsLost = verdict.IsLost || lacksProgress
		return verdict
	case lacksProgress, isComparable && !b.HasProgressOf(&a):
		return &cachetypes.Verdict{Writes: completionsToAdd(ours, &own, &other), IsLost: lacksProgress}
	}
	return nil
}

// compareWithDone compares two versions of which at least one is done. That one stays, but the operator has to learn
// what both masters have run, and whether the other one has cancelled or undone the work.
func compareWithDone(own, other *record.Record) *cachetypes.Verdict {
	winner := own
	loser := other
	if own.Stage() != record.StageDone {
		winner, loser = loser, winner
	}

	isLost := winner.LacksSetbackOf(loser)
	if !addRepeats(winner, loser) && !isLost {
		return nil
	}

	verdict := verdictFor(winner, loser)
	verdict.ListsOurs = isLost && loser == own && !verdict.IsLost
	verdict.IsLost = verdict.IsLost || isLost
	return verdict
}

// addRepeats notes in the winner what the loser has run too, and reports whether there is any such work.
func addRepeats(winner, loser *record.Record) bool {
	story := codec.StoryOf(winner)
	if !winner.AddRepeatsOf(loser, &story, new(codec.StoryOf(loser))) {
		return false
	}

	winner.EncodedStory = codec.EncodeStory(&story)
	return true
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
func verdictFor(winner, loser *record.Record) *cachetypes.Verdict {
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
