package position

import (
	"math"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// noPlace is the position in the last ping of an instance that leaves the order of takeover, because a ping has no
// other field to say so. Java instances read it as a position far behind all others, which delays nobody. It is not
// the greatest position, so that an instance which moves behind this one still finds a free position.
const noPlace = math.MaxUint16 - 1

// sayGoodbye sends the last ping of an instance that stops, or that may not become master any more.
func (m *Machine) sayGoodbye() { m.send(heartbeat.StateSlave, noPlace) }

// hasLeftLine reports whether the peer has announced that it will not become master.
func (p *peer) hasLeftLine() bool { return p.isInterlokHA && p.place == noPlace }
