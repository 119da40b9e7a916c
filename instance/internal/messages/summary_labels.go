package messages

import (
	"hash/maphash"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// labelIndex says which messages of a block may have a label, so that a search by label reads only those. It takes
// eight bytes for each label. Hashes can collide, so the filter still checks each message that is read.
type labelIndex []labelOfMessage

// labelOfMessage has the hash of a label, and the hash of the key of a message that has it.
type labelOfMessage struct{ label, key uint32 }

// anyLabel is listed for a message that has lost its labels, because such a message may match any search. No real label
// equals it, because its name is empty.
var anyLabel record.Label

var labelSeed = maphash.MakeSeed()

func hashOf[T comparable](v T) uint32 { return uint32(maphash.Comparable(labelSeed, v)) }

// add lists the labels of the message m, whose entry has this key.
func (x *labelIndex) add(key string, m *codec.Envelope) {
	labels := m.Labels()
	if m.LacksLabels() {
		labels = append(labels, anyLabel)
	}

	for _, l := range labels {
		*x = append(*x, labelOfMessage{hashOf(l), hashOf(key)})
	}
}

// find returns a function that is true for the key of each message that has the label, or may have lost it. It returns
// nil if the block has no such message.
func (x labelIndex) find(l record.Label) (mayHave func(key string) bool) {
	wanted := hashOf(l)
	dropped := hashOf(anyLabel)

	var keys []uint32
	for _, listed := range x {
		if listed.label == wanted || listed.label == dropped {
			keys = append(keys, listed.key)
		}
	}

	if len(keys) == 0 {
		return nil
	}
	return func(key string) bool { return slices.Contains(keys, hashOf(key)) }
}
