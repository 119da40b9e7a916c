package clustertest

import (
	"fmt"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

type findingKind string

const (
	repeated      findingKind = "a committed effect has run again"
	repeatUnnamed findingKind = "both masters have run an effect, and nobody names it"
	falseRepeat   findingKind = "the merge lists an effect as repeated that one master has not tried"
	lost          findingKind = "an acknowledged request is lost"
	lossUnnamed   findingKind = "one master's work is lost, and nobody names it"
	stuck         findingKind = "an order does not end"
	outOfTurn     findingKind = "two runs with one order key have overlapped"
	falseAlarm    findingKind = "a loss is reported that has not happened"
	falseWarning  findingKind = "a new master warns although it has each commit"
	unsettled     findingKind = "the cluster does not recover"
)

type finding struct {
	kind  findingKind
	order *order // nil if the finding is about the whole cluster
	text  string
}

// find adds a finding to the verdict. The caller holds the mutex.
func (c *cluster) find(kind findingKind, o *order, format string, a ...any) {
	c.verdict = append(c.verdict, finding{kind, o, fmt.Sprintf(format, a...)})
}

// occasion says when an instance has reported a loss.
type occasion int

const (
	atTakeover occasion = iota
	atHealing
)

// alarm is a report of a possible loss.
type alarm struct {
	occasion occasion
	text     string
}

// noteAlarm notes that an instance has reported a loss. The caller holds the mutex.
func (c *cluster) noteAlarm(m *machine, when occasion, text string) {
	c.tellLocked(nil, "%s reports: %s", m.name, text)
	c.alarms = append(c.alarms, alarm{when, text})
	if when == atHealing {
		c.count[reportedLosses]++
	}
}

const reportedLosses = "reports of lost entries"

// judgeAlarms checks the alarms since the cluster has last settled. The caller holds the mutex.
func (c *cluster) judgeAlarms() {
	canKnow := !c.gap.hasOpened && !c.gap.hasUnprovedDeath
	for _, a := range c.alarms {
		switch {
		case a.occasion == atHealing && !c.gap.hasContest:
			c.find(falseAlarm, nil, "no order was contested, but an instance has reported: %s", a.text)
		case a.occasion == atTakeover && canKnow && c.quorum == 0:
			c.find(falseWarning, nil, "the slave was in sync, but has reported: %s", a.text)
		}
	}
	c.alarms = nil
}

// outcome is what the master's cache says of an order.
type outcome struct {
	exists, hasEnded, isDone bool
	// isListedAsLost says that the other master's version is listed as a diverged entry.
	isListedAsLost bool
	repeated       []string // the effects that are listed as repeated
	ranElsewhere   []string // those of them that the merge has listed
}

func (p *process) outcomeOf(o *order) (out outcome) {
	if o.kind == put {
		_, out.exists = p.entries.Get(o.id)
		out.hasEnded = true
		return out
	}

	keys := []string{o.id}
	switch o.kind {
	case posting:
		keys = []string{codec.RunPrefix + "posting/" + o.id}
	case checkout:
		keys = append([]string{codec.RunPrefix + "checkout/" + o.id}, p.childrenOf(o)...)
	default:
	}

	for i, key := range keys {
		e, exists := p.entries.Message(key)
		envelope, _ := codec.Decode(e.Value) // A missing entry has no value.
		if i == 0 {
			out = outcome{exists: exists, hasEnded: !e.InFlight, isDone: envelope.State == codec.Done}
		}

		out.isListedAsLost = out.isListedAsLost || len(p.entries.OrphansOf(key)) > 0
		if o.kind == message {
			out.repeated = envelope.Repeated
			for _, act := range codec.StoryOf(new(envelope.Record())).Elsewhere.Acts {
				out.ranElsewhere = append(out.ranElsewhere, act.Name)
			}
		} else if exists {
			out.ranElsewhere = append(out.ranElsewhere, envelope.Repeated...)
			run := &kinds.Entry{Envelope: envelope, Cached: e}
			out.repeated = append(out.repeated, p.engine.Kind().Repeated(run)...)
		}
	}
	return out
}

// childrenOf returns the keys of a checkout's children.
func (p *process) childrenOf(o *order) []string {
	parent := codec.RunPrefix + "checkout/" + o.id
	if p.children == nil {
		p.children = map[string][]string{}
		for _, key := range p.entries.KeysWithPrefix(codec.RunPrefix + "packing/") {
			of := p.engine.ParentOf(key)
			p.children[of] = append(p.children[of], key)
		}
	}
	return p.children[parent]
}

// judge lets the runs end, and compares what the receiver has seen with what the master says.
func (c *cluster) judge() {
	master := c.processOf(c.master())
	isRunning := func(workflow string) bool {
		list, err := master.engine.List(master.ctx, flowapi.RunQuery{Workflow: workflow, State: flowapi.Running})
		c.must(err)
		return len(list.Runs) > 0
	}

	// A step that has failed throughout a split waits for about as long again until its next try.
	deadline := time.Now().Add(45 * lease)
	for (isRunning("checkout") || isRunning("posting")) && time.Now().Before(deadline) {
		time.Sleep(lease)
	}

	var outcomes []outcome
	for _, o := range c.orders {
		outcomes = append(outcomes, master.outcomeOf(o))
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.judgeAlarms()
	for i, o := range c.orders {
		outcomes[i].isListedAsLost = outcomes[i].isListedAsLost && c.count[reportedLosses] > 0
		c.judgeEffects(o, outcomes[i])
		c.judgeRequests(o, outcomes[i])
		if o.isContested {
			c.count["contested orders"]++
		}
	}
	c.judgeTurns()
}

// judgeEffects checks that no committed effect has run again, unless the operator is informed of it.
func (c *cluster) judgeEffects(o *order, out outcome) {
	for _, effect := range out.ranElsewhere {
		c.count["repeats that the merge has named"]++
		if len(o.triedOn[effect]) < 2 {
			c.find(falseRepeat, o, "%s of %s", effect, o.id)
		}
	}

	for i, first := range o.calls {
		isCommitted := first.isCommitted || o.isCommittedByItsEnd(first)
		for _, again := range o.calls[i+1:] {
			if again.effect != first.effect || !isCommitted {
				continue
			}

			isNamed := slices.Contains(out.repeated, first.effect)
			if !o.isContested {
				c.find(repeated, o, "%s of %s", first.effect, o.id)
			} else if !isNamed && !o.mayBeUnstored(again) {
				c.find(repeatUnnamed, o, "%s of %s", first.effect, o.id)
			}
		}
	}
}

// mayBeUnstored reports whether a call is a step whose master was interrupted before it had stored the start. The
// engine does that within a tenth of a second, and the reference states that such a repeat is not listed.
func (o *order) mayBeUnstored(c *call) bool {
	isSoonAfter := func(at time.Duration) bool { return at >= c.at && at-c.at <= 100*time.Millisecond }
	return o.kind != message && !c.isCommitted && slices.ContainsFunc(c.machine.interruptedAt, isSoonAfter)
}

// isCommittedByItsEnd reports whether a call was the last of its effect before its message was acknowledged.
func (o *order) isCommittedByItsEnd(c *call) bool {
	end, hasEnded := o.acknowledged[toDeliver]
	isLater := func(other *call) bool { return other.effect == c.effect && other.at > c.at && other.at <= end }
	return hasEnded && c.at <= end && !slices.ContainsFunc(o.calls, isLater)
}

// judgeRequests checks that each acknowledged request has had its effect, unless the operator is informed of its loss.
func (c *cluster) judgeRequests(o *order, out outcome) {
	_, isSignalled := o.acknowledged[toSignal]
	cancelledAt, isCancelled := o.acknowledged[toCancel]
	isRefund := func(c *call) bool { return c.effect == "refund" }
	precedesCancel := func(c *call) bool { return c.effect == "book" && c.at <= cancelledAt }

	var loss string
	switch {
	case len(o.acknowledged) == 0:
		return
	case !out.exists:
		loss = "it is missing"
	case !out.hasEnded && (isSignalled || isCancelled):
		loss = "it still waits"
	case !out.hasEnded && o.kind == message && o.isContested:
		loss = "it is in flight, although its caller has had the answer"
	case !out.hasEnded:
		c.find(stuck, o, "%s is still in flight", o.id)
	case out.isDone && slices.ContainsFunc(o.calls, isRefund):
		loss = "it is done, although it was refunded"
	case out.isDone && isCancelled && !slices.ContainsFunc(o.calls, precedesCancel):
		loss = "it is done, although it was cancelled in time"
	}

	if loss != "" && !o.isContested {
		c.find(lost, o, "%s: %s", o.id, loss)
	} else if loss != "" && !out.isListedAsLost {
		c.find(lossUnnamed, o, "%s: %s", o.id, loss)
	}
}

// judgeTurns checks that no posting has begun between the first and the last effect of another with the same key.
func (c *cluster) judgeTurns() {
	for _, o := range c.orders {
		if o.lane == nil || o.lane.isContested || len(o.calls) == 0 {
			continue
		}

		began := o.calls[0].at
		for _, other := range c.orders {
			if other == o || other.lane != o.lane || len(other.calls) == 0 {
				continue
			}
			if other.calls[0].at < began && began < other.calls[len(other.calls)-1].at {
				c.find(outOfTurn, o, "%s has begun during %s", o.id, other.id)
			}
		}
	}
}
