package history

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// This file chooses which of the messages that the previous master left in flight are listed by id in a term's record.

// maxSizeWithIDs is the size above which ids of messages are dropped from the history's file. It leaves a quarter of
// the size limit free. That reserve is for the answer to a peer, which contains the history and has the same limit, and
// for the other parts of the file.
const maxSizeWithIDs = smallfile.Max * 3 / 4

// cutOffMessage is a message whose last attempt has not ended.
type cutOffMessage struct {
	id    string
	epoch uint64
	// inStep is 1 if the message is known to be in the middle of a step, and otherwise 0. It may be 0 during a step
	// too, because a run stores the start of a step late.
	inStep int
}

// findCutOff returns the ids of up to maxIDsPerTerm messages whose last attempt has not ended. Those of the last term
// come first, and among them those that are in a step. This function delays a takeover, so it copies no entry, and does
// not decode the runs that are only waiting.
func findCutOff(messages *cache.Named) (ids []string) {
	var best []cutOffMessage
	compare := func(a, b cutOffMessage) int {
		return cmp.Or(cmp.Compare(b.epoch, a.epoch), b.inStep-a.inStep, strings.Compare(a.id, b.id))
	}

	messages.WalkInFlightExcept("", func(value []byte) bool {
		if c, ok := cutOffIn(value); ok {
			if at, isListed := slices.BinarySearchFunc(best, c, compare); !isListed {
				best = slices.Insert(best, at, c)[:min(len(best)+1, maxIDsPerTerm)]
			}
		}
		return true
	}, nil)

	for _, c := range best {
		ids = append(ids, c.id)
	}
	return ids
}

// cutOffIn decodes a value of the cache. ok is true if the value is a message whose last attempt has not ended: a run
// of a workflow with an open attempt, or another message with an open step.
func cutOffIn(value []byte) (_ cutOffMessage, ok bool) {
	payload := codec.FlowPayload(value)
	if payload != nil && !codec.HasOpenAttempt(payload) {
		return cutOffMessage{}, false
	}

	m, _ := codec.Decode(value) // any other value has no open step
	c := cutOffMessage{id: m.ID, epoch: m.Epoch, inStep: min(1, len(m.Open()))}
	return c, c.inStep > 0 || payload != nil
}

// firstDistinctIDs returns up to maxIDsPerTerm different ids. It takes them from the lists in order.
func firstDistinctIDs(lists ...[]string) (names []string) {
	for _, ids := range lists {
		for _, id := range ids[:min(len(ids), maxIDsPerTerm)] {
			if len(names) < maxIDsPerTerm && !slices.Contains(names, id) {
				names = append(names, id)
			}
		}
	}
	return names
}

// encode returns the content of the history's file. If that is too large, it drops ids of messages, beginning with the
// oldest term.
func (f *historyFile) encode() []byte {
	b, _ := json.Marshal(f) // numbers and text can always be encoded
	surplus := len(b) - maxSizeWithIDs
	if surplus <= 0 {
		return b
	}

	for i := range f.Terms {
		for t := &f.Terms[i]; surplus > 0 && len(t.Messages) > 0; {
			last := len(t.Messages) - 1
			id, _ := json.Marshal(t.Messages[last])
			t.Messages = t.Messages[:last]
			surplus -= len(id)
		}
	}

	b, _ = json.Marshal(f)
	return b
}
