package positiontest

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// java is one Java instance: what com.adaptris.failover.FailoverManager, its
// monitor thread and its broadcaster do. Names follow the original where that
// helps to compare. Times are its wall clock.
type java struct {
	n        *node
	id       string // UUID as text
	raw      [16]byte
	primary  bool
	position int
	current  *online // the primary it knows
	others   []*online
	buf      []byte // of its listener, which does not clear it between two pings
	deaf     bool   // its listener has ended
}

type online struct {
	id       string
	position int
	last     time.Duration
}

const (
	javaListen  = 5 * time.Second // Thread.sleep(5000) in start()
	javaMonitor = 5 * time.Second
)

func uuidText(b [16]byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func newJava(n *node, id [16]byte, position int) *java {
	return &java{n: n, id: uuidText(id), raw: id, position: position, buf: make([]byte, cmp.Or(n.spec.Size, 70))}
}

// old reports whether it is of Interlok before 3.8.
func (j *java) old() bool { return len(j.buf) == 24 }

// start schedules the first poll and the first ping.
func (j *java) start() {
	every := j.n.pingEvery()
	j.n.later(javaListen+javaMonitor, j.poll)
	j.n.later(javaListen+every, j.ping)
}

func (j *java) ping() {
	j.n.later(j.n.pingEvery(), j.ping)
	j.n.s.transmit(j.n, j.bytes())
}

func (j *java) bytes() []byte {
	b := make([]byte, len(j.buf))
	if !j.old() {
		copy(b, j.n.host())
		copy(b[40:], "0")
	}
	tail := b[len(b)-24:]
	copy(tail, j.raw[:])
	kind := uint32(2)
	if j.primary {
		kind = 1
	}
	binary.BigEndian.PutUint32(tail[16:], kind)
	binary.BigEndian.PutUint32(tail[20:], uint32(j.position))
	return b
}

// hear is createPingRecord and the two events. A ping of the other size is read
// all the same: cut, or with what the one before left in the buffer. (Over TCP later
// instances pass over a ping of 24 bytes.)
func (j *java) hear(b []byte) {
	if j.deaf {
		return
	}
	copy(j.buf, b)
	tail := j.buf[len(j.buf)-24:]
	id := uuidText([16]byte(tail))
	if binary.BigEndian.Uint32(tail[16:]) == 1 {
		j.primaryPinged(id)
		return
	}
	j.secondaryPinged(id, int(int32(binary.BigEndian.Uint32(tail[20:]))))
	j.deaf = !j.old() && j.buf[40] == 0 // the port is no number
}

func (j *java) primaryPinged(id string) {
	if j.current == nil {
		j.current = &online{id: id}
	}
	if !j.old() {
		j.others = slices.DeleteFunc(j.others, func(o *online) bool { return o.id == id })
	}
	if j.current.id == j.id {
		if id != j.id {
			j.n.s.javaExits(j.n, id)
		}
		return
	}
	j.current.id, j.current.last = id, j.n.s.now
}

func (j *java) secondaryPinged(id string, position int) {
	i := slices.IndexFunc(j.others, func(o *online) bool { return o.id == id })
	if i < 0 {
		j.others = append(j.others, &online{id: id})
		i = len(j.others) - 1
	}
	j.others[i].last, j.others[i].position = j.n.s.now, position
}

// poll is pollTriggered: the monitor's look each five seconds.
func (j *java) poll() {
	j.n.later(javaMonitor, j.poll)
	if !j.primary && !j.assign() {
		j.promotion()
	}
	j.others = slices.DeleteFunc(j.others, func(o *online) bool { return j.timedOut(o.last) })
}

// assign is assignSecondaryNumber.
func (j *java) assign() bool {
	need := j.position == 0
	for _, o := range j.others {
		if o.position == 0 || o.position == j.position {
			need = true
		}
	}
	if !need {
		return false
	}
	ids := []string{j.id}
	for _, o := range j.others {
		ids = append(ids, o.id)
	}
	slices.Sort(ids)
	j.position = slices.Index(ids, j.id) + 1
	j.n.s.logf("%s takes position %d", j.n.spec.Name, j.position)
	return true
}

// promotion is checkPromotion.
func (j *java) promotion() {
	if j.position == 1 {
		if j.current == nil || j.timedOut(j.current.last) {
			j.primary, j.position = true, 0
			j.current = &online{id: j.id}
			j.n.s.promoted(j.n)
			j.n.setWorking(true)
		}
		return
	}
	for _, o := range j.others {
		if o.position == j.position-1 {
			if j.timedOut(o.last) {
				j.position--
			}
			return
		}
	}
	j.position--
	j.n.s.logf("%s moves up to %d", j.n.spec.Name, j.position)
}

func (j *java) timedOut(last time.Duration) bool {
	return last < j.n.s.now-j.n.s.sc.Timeout
}
