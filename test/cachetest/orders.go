package cachetest

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// This file checks that done stays done when the sides of a split meet. The default cache has orders, which stand for
// messages. A broker delivers the same ids to all masters, and a master skips the orders that it has as done.

// The value of an order begins with its state.
const (
	orderOpen = "open:"
	orderDone = "done:"
)

// mergeOrders is the [cache.Format].Merge of the lab.
func mergeOrders(current, diverged []byte) (merged []byte, inFlight bool) {
	for _, value := range [][]byte{current, diverged} {
		if bytes.HasPrefix(value, []byte(orderDone)) {
			return value, false
		}
	}
	return nil, false
}

// deliverOrder begins or finishes one of the recent orders, on an instance that takes itself for the master.
func (s *schedule) deliverOrder(rng *rand.Rand) {
	time.Sleep(time.Duration(rng.Int64N(int64(60 * time.Millisecond))))
	open := s.Writers()
	if s.paused.Load() || len(open) == 0 {
		return
	}
	i := open[rng.IntN(len(open))]
	named, err := i.Cache.Named(cache.DefaultName)
	if err != nil {
		return
	}
	key := fmt.Sprint("o", int(s.now()/(100*time.Millisecond))+rng.IntN(4))
	if e, ok := named.Get(key); ok && !e.InFlight {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	state := []string{orderOpen, orderDone}[rng.IntN(2)]
	_, _ = i.put(ctx, cache.DefaultName, key, state, 0, state == orderOpen)
}

// checkOrders checks that the master's log has completed each order that a living instance had as done, and that it
// has revived no order that was done.
func (l *Lab) checkOrders(m *Instance) {
	if !m.at.whole() {
		return
	}
	wasDone, isDone := map[string]bool{}, map[string]bool{}
	for _, q := range m.at.chain(0) {
		for _, ch := range q.r.records {
			if ch.N > q.n || ch.Cache != cache.DefaultName || ch.Op != cache.OpPut && ch.Op != cache.OpUpdate {
				continue
			}
			at := point{q.r, ch.N}
			if op := l.ops[string(ch.Value)]; op != nil && slices.Contains(op.again, at) && isDone[ch.Key] {
				l.failLocked("the order %q was done, and %v revives %s", ch.Key, at, ch.Value)
			}
			isDone[ch.Key] = !ch.InFlight
			wasDone[ch.Key] = wasDone[ch.Key] || !ch.InFlight
		}
	}
	for _, o := range l.expect {
		if o.cache != cache.DefaultName || o.inFlight || o.in.dead {
			continue
		}
		l.Count["done orders cut off"]++
		if !wasDone[o.key] {
			l.failLocked("the order %q was done on %s, at %v, and is not on the master %s",
				o.key, o.in.Name, point{o.wrote, o.n}, m.Name)
		}
	}
}
