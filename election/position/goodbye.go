package position

import (
	"math"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// noPlace is the position in the last ping of an instance that leaves the line. The ping has no other field for
// that. Java instances and earlier releases read it as a place far behind all others, which holds nobody up. It is
// not the greatest position, because an earlier release takes that one when it goes to the end of such a line.
const noPlace = math.MaxUint16 - 1

// sayGoodbye sends the last ping of an instance that stops, or that may not become master any more.
func (m *Machine) sayGoodbye() { m.send(heartbeat.StateSlave, noPlace) }

// left reports whether the peer p has announced that it is no longer in the line.
func (p *peer) left() bool { return p.ours && p.place == noPlace }
