package dbvote

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
)

// seatOf returns the witness's entry in the list of voters. The entry contains a hash of the witness's id. A
// wiped database gets a new id, and therefore counts as a new voter.
func seatOf(r register.Register) announce.Seat {
	sum := sha256.Sum256([]byte(r.ID))
	mark := 1 + binary.BigEndian.Uint16(sum[:])%(announce.Vacant-1)
	return announce.Seat{Node: [4]byte(Node[:4]), Mark: mark, Votes: 1}
}
