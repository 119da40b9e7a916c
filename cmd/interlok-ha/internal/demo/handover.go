package demo

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/interlok-ha/interlok-ha/examples/orders/shop"
)

// findings has a key for the id of each order that a new master has found in flight. The value lists the effects that
// had begun, and whose end was not committed.
type findings map[string][]string

// handOver records the orders that a new master found in flight, and what it did with each.
type handOver struct {
	scene int // index of the act
	to    *work
	found findings
	// done has the outcomes of the new master's orders, by id.
	done map[string]shop.Outcome
}

// HandOver counts the messages that were unfinished when the master changed, by how they were completed.
type HandOver struct {
	// InFlight is the number of unfinished messages that the new master inherited. Anew, Again and Closed say how
	// it completed them.
	InFlight int `json:"inFlight"`
	// Anew counts the messages that had not been shipped, and were processed again without repeating a write.
	Anew int `json:"anew"`
	// Again counts the messages with a write that was repeated, because the outcome of the first try was unknown.
	// SinkHad counts how many of these writes the sink already had.
	Again   int `json:"again"`
	SinkHad int `json:"sinkHad"`
	// Closed counts the messages that had been charged and shipped. The new master only marked them as done.
	Closed int `json:"closed"`
	// Untold counts the messages that the new master did not inherit, because the old master fetched them but
	// never replicated that fact. None of their effects had begun.
	Untold int `json:"untold"`
}

func (h *HandOver) add(o HandOver) {
	h.InFlight += o.InFlight
	h.Anew += o.Anew
	h.Again += o.Again
	h.SinkHad += o.SinkHad
	h.Closed += o.Closed
	h.Untold += o.Untold
}

// count returns the totals of this handover.
func (h *handOver) count() HandOver {
	c := HandOver{InFlight: len(h.found), Untold: len(h.untold())}
	for id, inDoubt := range h.found {
		o, done := h.done[id]
		if !done {
			continue
		}
		switch {
		case skipsAll(o):
			c.Closed++
		case len(inDoubt) == 0:
			c.Anew++
		default:
			c.Again++
			if o.Charge == shop.Repeat || o.Shipment == shop.Repeat {
				c.SinkHad++
			}
		}
	}
	return c
}

func skipsAll(o shop.Outcome) bool { return o.Charge == "" && o.Shipment == "" }

// untold returns the ids of the orders that an earlier master had fetched, and that the new master's cache had neither
// in flight nor as done.
func (h *handOver) untold() (ids []string) {
	for _, n := range h.to.open {
		id := strconv.Itoa(n)
		if _, found := h.found[id]; !found && h.done[id].Charge != "" {
			ids = append(ids, id)
		}
	}
	return ids
}

// complete reports whether the new master has finished every order that it found in flight.
func (h *handOver) complete() bool {
	for id := range h.found {
		if _, done := h.done[id]; !done {
			return false
		}
	}
	return true
}

// describe says what the new master has done with an order that it found in flight.
func (h *handOver) describe(id string) string {
	o := h.done[id]
	inDoubt := h.found[id]
	switch {
	case skipsAll(o):
		return "the charge and the shipment are both skipped"
	case o.Charge == "" && slices.Contains(inDoubt, shop.Ship):
		return "the charge is skipped, and the shipment is repeated with its key"
	case o.Charge == "":
		return "the charge is skipped, and the shipment begins"
	case slices.Contains(inDoubt, shop.Charge):
		return "the charge is repeated with its key, and the shipment follows"
	}
	return "nothing had begun, so the order is charged and shipped"
}

// handOverFaults checks that the sink got an effect a second time only if a new master had found that effect in doubt.
// So no completed effect was repeated, and none began before the slaves had its start.
func (p *play) handOverFaults() (list []string) {
	for _, e := range p.world.sink.Books() {
		inDoubt := func(h *handOver) bool { return slices.Contains(h.found[e.ID], e.Effect) }
		if e.Verdict == shop.Repeat && !slices.ContainsFunc(p.handOvers, inDoubt) {
			list = append(list, fmt.Sprintf("the effect %s of order %s was repeated without need", e.Effect, e.ID))
		}
	}
	return list
}

// found records which orders a new master has found in flight. The caller holds p.mu.
func (p *play) found(i *instance, found findings) {
	k := p.workOf(i)
	if k == nil {
		return
	}

	h := &handOver{scene: len(p.scenes) - 1, to: k, found: found, done: map[string]shop.Outcome{}}
	p.handOvers = append(p.handOvers, h)
	if len(p.handOvers) > 1 && len(found) == 0 {
		p.note(i.name, plain, "finds no order in flight")
	}
}

// finished records the outcome of an order. After the last of those that were in flight, it prints what became of them.
// The caller holds p.mu.
func (p *play) finished(i *instance, o shop.Outcome) {
	if len(p.handOvers) == 0 || p.handOvers[len(p.handOvers)-1].to.Instance != i.name {
		return // the instance has been deposed meanwhile
	}

	h := p.handOvers[len(p.handOvers)-1]
	h.done[o.ID] = o
	if _, found := h.found[o.ID]; !found || !h.complete() {
		return
	}

	counts := map[string]int{}
	for id := range h.found {
		counts[h.describe(id)]++
	}
	p.note(i.name, plain, "finishes %s that it has found in flight:", plural(len(h.found), "order"))
	for _, text := range slices.Backward(slices.Sorted(maps.Keys(counts))) {
		p.tell.say(good, fmt.Sprintf("%13d × %s", counts[text], text))
	}
}

// workOf returns the order processor that the instance i started most recently, or nil.
func (p *play) workOf(i *instance) *work {
	for _, k := range slices.Backward(p.world.works) {
		if k.Instance == i.name {
			return k
		}
	}
	return nil
}
