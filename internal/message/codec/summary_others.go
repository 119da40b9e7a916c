package codec

import (
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// SummarizeOthers returns archive.Item.Others for a value. The workflows that report one id share a record, which
// belongs to the last of them. The record does not say which of the earlier ones refuse duplicates, so each gets the
// item that it would have got as the last one with profiler.Once.
func SummarizeOthers(value []byte) (others []archive.Item) {
	msg, err := Decode(value)
	if err != nil || len(msg.DoneBy) == 0 {
		return nil
	}

	done := Envelope{ID: msg.ID, Workflow: msg.Workflow, State: Done, Stamp: msg.Stamp, Private: Private{once: true}}
	if msg.Kind() == record.Delivery { // Unlike a reported message, it may have another key than its id.
		done.ID = IDIn(msg.ID, msg.Workflow, msg.Stamp)
	}

	encoded, _ := done.MarshalBinary() // Its fields were encoded before.
	item, _ := Summarize(encoded)
	for _, workflow := range msg.DoneBy {
		item.Workflow = workflow
		others = append(others, item)
	}
	return others
}
