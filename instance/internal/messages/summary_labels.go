package messages

import (
	"hash/maphash"
	"slices"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// labelIndex says which messages of a block may have a label, so that a search by label reads only those. It has one
// number for each label of each message: the label's hash, with the message's place in the block as the lowest byte.
// Hashes can collide, so the filter still checks each message that is read. The index must be sorted before a search.
type labelIndex []uint32

// placeBits are the bits of a number in a labelIndex that have the place.
const placeBits = 0xff

// anyLabel is listed as the hash for a message that has lost its labels, because such a message may match any search.
const anyLabel = 0

var labelSeed = maphash.MakeSeed()

func hashOfLabel(l record.Label) uint32 { return uint32(maphash.Comparable(labelSeed, l)) &^ placeBits }

// add lists the labels of the message m, which has this place in its block.
func (x *labelIndex) add(place byte, m *kinds.Entry) {
	for _, l := range m.Labels() {
		*x = append(*x, hashOfLabel(l)|uint32(place))
	}
	if m.LacksLabels() {
		*x = append(*x, anyLabel|uint32(place))
	}
}

// find returns the place of each message that has a label with this hash, or may have lost it.
func (x labelIndex) find(hash uint32) []byte {
	first, _ := slices.BinarySearch(x, hash)
	return append(x[first:].leadingPlaces(hash), x.leadingPlaces(anyLabel)...) // No hash sorts before anyLabel.
}

// leadingPlaces returns the places of the messages that have this hash. It reads x from its beginning, and stops at the
// first other hash.
func (x labelIndex) leadingPlaces(hash uint32) (places []byte) {
	for i := 0; i < len(x) && x[i]&^placeBits == hash; i++ {
		places = append(places, byte(x[i]))
	}
	return places
}
