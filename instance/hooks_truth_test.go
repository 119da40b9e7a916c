package instance

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/mirror"
)

// This file has the rules of the manual by which TestHooksModel judges a record.

var producerNames = [...]string{"ship", "mail"}

// messageTruth is what the record of one message has to say.
type messageTruth struct {
	state       mirror.State // 0 if the message has never begun
	isCancelled bool
	attempts    uint32
	producers   [len(producerNames)]producerTruth
	isDelivered bool // whether its last attempt was a delivery
	isStranded  bool // whether it has failed after it was inherited, and nobody has dealt with it since

	// These fields describe the attempt in progress.
	isInherited bool
	wasRefused  bool // whether its last producer was refused
}

// producerTruth is what a record has to say about one producer or effect.
type producerTruth struct {
	isRunning   bool
	isPublished bool
	isInDoubt   bool
	isStored    bool // whether a delivery skips it
	// wasReported says that a reported attempt has called it before the deliveries.
	wasReported bool
}

// String has the same form as hooksMember.describe.
func (t messageTruth) String() string {
	text := fmt.Sprintf("%v, cancelled: %v, attempts: %d", t.state, t.isCancelled, t.attempts)
	for i, p := range t.producers {
		text += describeProducer(producerNames[i], p.isPublished, p.isInDoubt || p.isRunning)
	}
	return text
}

func describeProducer(name string, isPublished, isInDoubt bool) (text string) {
	if isPublished {
		text += ", published " + name
	}
	if isInDoubt {
		text += ", in doubt " + name
	}
	return text
}

// admits reports whether an attempt may begin. A delivery never runs a done or cancelled message.
func (t *messageTruth) admits(s style, once bool) bool {
	if s == delivered {
		return t.state != mirror.Done && !t.isCancelled
	}
	return !once || t.state != mirror.Done
}

// refuse notes a refused attempt. A cancelled message becomes a delivery, so that an operator can retry it.
func (t *messageTruth) refuse(s style) {
	if s == delivered && t.isCancelled {
		t.changeStyle(s)
	}
}

func (t *messageTruth) begin(s style, isSecondStart bool) {
	if !isSecondStart {
		t.isInherited = t.state == mirror.InFlight
	}
	t.interrupt()
	t.changeStyle(s)

	t.state = mirror.InFlight
	t.isCancelled = false
	t.attempts++
}

// changeStyle converts between producers and effects. A delivery has no result of a reported publish, so it takes that
// for one in doubt. A reported attempt keeps the doubt, and stores no results.
func (t *messageTruth) changeStyle(s style) {
	if t.isDelivered == (s == delivered) {
		return
	}

	t.isDelivered = s == delivered
	t.isStranded = false
	for i, p := range t.producers {
		if t.isDelivered {
			mayHaveRun := p.isPublished || p.isInDoubt
			t.producers[i] = producerTruth{isInDoubt: mayHaveRun, wasReported: mayHaveRun}
		} else {
			t.producers[i] = producerTruth{isPublished: p.isPublished, isInDoubt: p.isInDoubt || p.wasReported}
		}
	}
}

func (t *messageTruth) beginProducer(i int) {
	t.producers[i].isRunning = true
	t.wasRefused = false
}

// endProducer notes an outcome. Only an effect's success removes a doubt, because it has used the same key.
func (t *messageTruth) endProducer(i int, succeeds bool) {
	p := &t.producers[i]
	p.isRunning = false
	p.isPublished = p.isPublished || succeeds
	p.isStored = succeeds && t.isDelivered
	p.isInDoubt = (p.isInDoubt || !succeeds) && !p.isStored
}

// hasPublished reports whether a producer of any attempt may have published the message.
func (t *messageTruth) hasPublished() bool { return t.producers != [len(producerNames)]producerTruth{} }

// end ends an attempt. isStopping says that the instance is stopping its service.
func (t *messageTruth) end(succeeds, isStopping bool) {
	staysInFlight := isStopping || (t.isInherited && t.wasRefused)
	if t.isDelivered {
		staysInFlight = t.hasPublished()
	}

	switch {
	case succeeds:
		*t = messageTruth{state: mirror.Done, attempts: t.attempts, isDelivered: t.isDelivered}
	case t.isCancelled, staysInFlight:
	default:
		t.state = mirror.Failed
		t.isStranded = !t.isDelivered && (t.isStranded || t.isInherited)
	}
	t.wasRefused = false
}

// interrupt ends an attempt without an outcome.
func (t *messageTruth) interrupt() {
	t.wasRefused = false
	for i := range t.producers {
		p := &t.producers[i]
		p.isInDoubt = p.isInDoubt || p.isRunning
		p.isRunning = false
	}
}

func (t *messageTruth) cancel() {
	t.state = mirror.Failed
	t.isCancelled = true
	t.isStranded = false
}
