package mirror

import "github.com/interlok-ha/interlok-ha/internal/message/codec"

// Operators search for the messages that are not done by the errors of their effects. So such a message keeps its story
// beyond the share that stories have, but only in spare memory, which the cache reclaims before it evicts anything.

// moveStoryToSpareMemory marks the story of a message as one that the cache may reclaim, and reports whether the
// message may keep it so. In a long outage it shortens the story, so that the last errors of more messages fit.
func (m *Mirror) moveStoryToSpareMemory(msg *codec.Envelope) bool {
	if msg.State == codec.Done || !m.amender.BorrowMemory() {
		return false
	}

	story := codec.SpareStory(msg.Story(), m.named.CanGrow(storyHeadroom))
	if story == nil {
		return false
	}
	msg.SetStory(story)
	return m.encode(msg) == nil
}

// stripSpareStory returns a message without a story that uses spare memory; see [cache.Named.Amender].
func stripSpareStory(value []byte, predates func(key string) bool) []byte {
	if state := codec.StateOf(value); state == 0 || state == codec.Done {
		return nil
	}
	msg, err := codec.Decode(value)
	if err != nil || (!msg.IsDelivery() && len(msg.Story()) == 0) {
		return nil
	}
	if !codec.IsSpareStory(msg.Story()) {
		return value
	}

	// A note acknowledges only what was written before it, so the record has to carry that fact from now on.
	if msg.State != codec.InFlight && predates(codec.AcknowledgementKey(msg.Workflow)) {
		if r := msg.Record(); r.NeedsCheck() {
			r.Acknowledged = true
			msg.SetJournal(&r)
		}
	}

	msg.DropStory()
	stripped, _ := msg.MarshalBinary() // A message that was decoded can be encoded.
	return stripped
}
