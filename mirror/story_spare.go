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

// stripSpare returns a message without what uses spare memory, which is its trace and perhaps its story; see
// [cache.Format].Strip.
func stripSpare(value []byte, predates func(key string) bool) []byte {
	msg, err := codec.Decode(value)
	if err != nil {
		return nil
	}

	// Each slave gets an amended message whole. So a large one keeps a trace that is within the share of the stories.
	hasSpareTrace := msg.TraceSize()*storyShare > len(value)
	hasSpareStory := msg.State != codec.Done && codec.IsSpareStory(msg.Story())
	if !hasSpareStory && !hasSpareTrace {
		if msg.State == codec.Done || !msg.IsMessage() {
			return nil
		}
		return value // An earlier write may have used spare memory.
	}

	// A note acknowledges only what was written before it, so the record has to carry that fact from now on.
	if msg.State != codec.InFlight && predates(codec.AcknowledgementKey(msg.Workflow)) {
		if r := msg.Record(); r.NeedsCheck() {
			r.Acknowledged = true
			msg.SetJournal(&r)
		}
	}

	if hasSpareStory {
		msg.DropStory()
	}
	msg.DropTrace()
	stripped, _ := msg.MarshalBinary() // A message that was decoded can be encoded.
	return stripped
}
