// Package simtest contains the queue of future events that the simulators of several packages share.
package simtest

import "time"

// Queue contains future events, sorted by time. Events of the same time stay in the order in which they
// were added. It is a binary heap of small entries, and the events themselves do not move.
type Queue[T any] struct {
	heap  []entry
	items []T
	free  []int32
	order uint64
}

type entry struct {
	at    time.Duration
	order uint64
	slot  int32
}

func (a *entry) less(b *entry) bool {
	return a.at < b.at || a.at == b.at && a.order < b.order
}

// Empty reports whether the queue contains no event.
func (q *Queue[T]) Empty() bool { return len(q.heap) == 0 }

// Push adds the event it, which happens at the given time.
func (q *Queue[T]) Push(at time.Duration, it T) {
	var slot int32
	if n := len(q.free); n > 0 {
		slot = q.free[n-1]
		q.free = q.free[:n-1]
		q.items[slot] = it
	} else {
		slot = int32(len(q.items))
		q.items = append(q.items, it)
	}
	q.order++
	e := entry{at: at, order: q.order, slot: slot}
	h := append(q.heap, e)
	i := len(h) - 1
	for i > 0 {
		p := (i - 1) / 2
		if !e.less(&h[p]) {
			break
		}
		h[i] = h[p]
		i = p
	}
	h[i] = e
	q.heap = h
}

// Pop removes the next event and returns it with its time. The queue must not be empty.
func (q *Queue[T]) Pop() (at time.Duration, it T) {
	h := q.heap
	at, slot := h[0].at, h[0].slot
	n := len(h) - 1
	e := h[n]
	h = h[:n]
	for i := 0; n > 0; {
		c := 2*i + 1
		if c+1 < n && h[c+1].less(&h[c]) {
			c++
		}
		if c >= n || !h[c].less(&e) {
			h[i] = e
			break
		}
		h[i] = h[c]
		i = c
	}
	q.heap = h
	it = q.items[slot]
	var none T
	q.items[slot] = none
	q.free = append(q.free, slot)
	return at, it
}
