package position

import (
	"math"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// noPlace is the position in the last ping of an instance that leaves the order of takeover, because a ping has no
// other field to say so. Java instances and earlier releases read it as a position far behind all others, which delays
// nobody. It is not the greatest position, because an earlier release takes that one when it moves behind this one.
const noPlace = math.MaxUint16 - 1

// sayGoodbye sends the last ping of an instance that stops, or that may not become master any more.
func (m *Machine) sayGoodbye() { m.send(heartbeat.StateSlave, noPlace) }

// hasLeftLine reports whether the peer has announced that it will not become master.
func (p *peer) hasLeftLine() bool { return p.isInterlokHA && p.place == noPlace }
