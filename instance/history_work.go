package instance

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/mirror"
)

const (
	// maxTracked limits how many messages of the previous master are tracked until they finish. Collecting
	// more ids would block the election's goroutine for too long.
	maxTracked = 10_000
	// These limits keep the history small enough to save and to send. A term stores at most maxNamed message
	// ids, and only the newest termsWithNames terms keep their ids.
	maxNamed, termsWithNames = 20, 50
)

// recordLeftovers adds the messages that the previous master left in flight to the history. A new master
// calls it before it starts its work.
func (n *Node) recordLeftovers() {
	messages, _ := n.Cache("") // the default cache always exists
	caches := n.cache.Status().Caches
	stats := caches[slices.IndexFunc(caches, func(c cache.NamedStatus) bool { return c.Spec.Name == cache.DefaultName })]
	var ids []string
	if stats.InFlight <= maxTracked {
		messages.WalkInFlight("", func(e *cache.Entry) bool { ids = append(ids, e.Key); return true })
	}
	n.history.recordInFlight(stats.InFlight, ids)
}

// recordInFlight stores the number and the ids of the messages that the previous master left in flight.
func (h *history) recordInFlight(count int, ids []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := h.last()
	last.InFlight, h.left = count, map[string]bool{}
	for i, id := range ids {
		if h.left[id] = true; i < maxNamed {
			last.Messages = append(last.Messages, fmt.Sprintf("%.64s", id))
		}
	}
	for i := range len(h.Terms) - termsWithNames {
		h.Terms[i].Messages = nil
	}
	h.write()
}

// watchTerm periodically records in the history whether the master's service works, and which of the previous
// master's messages are finished. Slaves run it too, because the master's own history may be lost with its
// machine.
func (n *Node) watchTerm(ctx context.Context) error {
	messages, _ := n.Cache("") // the default cache always exists
	return n.watchElection(ctx, n.s.Every(), func(v election.View) {
		master := roles.Followed(v)
		if roles.IsMaster(v.State) {
			master = election.PeerView{ID: n.id, State: v.State, Why: n.localFacts(v).Unready()}
		}
		n.history.recordService(master, n.s.Every(), n.s.Down())
		n.history.countOutcomes(messages)
	})
}

// recordService updates the current term's history with whether the master's service works. While the service
// is down, each call adds one interval to the term's idle time. That time is saved when the service recovers.
func (h *history) recordService(master election.PeerView, interval, lease time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	isIdle := master.Why.Has(diagnose.NotWorking)
	switch last := h.last(); {
	case last == nil || last.To != nil || last.ID != master.ID.String():
	case isIdle:
		last.IdleMs += interval.Milliseconds()
	// Ignore heartbeats sent during the term's first lease period or during a hand-over. They can report a
	// working service before the service has started.
	case !last.Worked && master.State == heartbeat.StateMaster && time.Since(last.From.Time)-master.Age >= lease:
		last.Worked = true
		h.write()
	case h.wasIdle:
		h.write()
	}
	h.wasIdle = isIdle
}

// countOutcomes counts the previous master's messages that are no longer in flight: as done, as failed, or as
// removed if the cache no longer has them.
func (h *history) countOutcomes(messages *cache.Named) {
	h.mu.Lock()
	ended := maps.Clone(h.left)
	h.mu.Unlock()
	if len(ended) == 0 {
		return
	}
	messages.WalkInFlight("", func(e *cache.Entry) bool { delete(ended, e.Key); return len(ended) > 0 })
	for id := range ended {
		e, exists := messages.Get(id)
		m, _ := mirror.Unmarshal(e.Value) // an entry that no hook wrote is no message, and counts as done
		h.mu.Lock()
		if last := h.last(); h.left[id] && !e.InFlight {
			delete(h.left, id)
			switch {
			case !exists:
				last.Removed++
			case m.State == mirror.Failed:
				last.Failed++
			default:
				last.Done++
			}
			h.write()
		}
		h.mu.Unlock()
	}
}
