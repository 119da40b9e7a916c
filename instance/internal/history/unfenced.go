package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// unfenced returns the terms whose master may still be running its service, because nobody saw the term end.
// The input must be sorted by epoch. Terms of protocol 3.3 are skipped, because its masters never announce
// the end of a term.
//
// Masters are told apart by their identities, because a name can pass to another machine. self is the name of this
// instance, which counts only for terms without an identity.
func unfenced(terms []admin.Term, self string) (list []admin.Term) {
	decided := map[string]bool{self: true} // only the newest term of an instance counts
	for _, t := range slices.Backward(terms) {
		endUnseen := t.To == nil || t.Cause == "" || onlyPresumed(t.Cause)
		if !decided[cmp.Or(t.Identity, t.Instance)] && t.Epoch > 0 && endUnseen {
			list = append(list, t)
		}

		decided[t.Instance] = true
		decided[t.Identity] = true
		if t.Worked {
			break // this master started its service, so it had fenced all earlier masters
		}
	}
	return list
}

// Unfenced returns the earlier terms whose service may still be running. It fetches the histories
// of all instances, and retries while a live peer has not answered, because that peer may be the only one that
// saw the last master. It gives up after one lease period, because a peer may never answer.
func (h *History) Unfenced(ctx context.Context) []admin.Term {
	var all []admin.History
	end := time.Now().Add(h.cfg.Lease)
	async.Poll(ctx, h.cfg.Interval, func() bool {
		views, complete := h.views(ctx)
		all = append(all, views...)
		return complete || time.Now().After(end)
	})

	own := func(t admin.Term) bool { return t.ID == h.cfg.ID.String() }
	return slices.DeleteFunc(unfenced(merge(all), h.cfg.Name), own)
}

// RecordFenced records that this master has fenced all earlier ones, so that the next master does not repeat it. It
// does so by marking the present term as one that has worked.
func (h *History) RecordFenced() {
	h.recordService(election.PeerView{ID: h.cfg.ID, State: heartbeat.StateMaster}, 0)
}

// NoteMaster records a term that the witness's database names, so that its master is fenced even if no instance has
// received a heartbeat from it. It ignores the epoch 0.
func (h *History) NoteMaster(id heartbeat.InstanceID, name string, epoch uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if epoch == 0 {
		return
	}

	switch last := h.newestTerm(); {
	case last != nil && last.ID == id.String() && last.Instance == last.ID:
		last.Instance = name
		h.queueSave()
	case last == nil || (last.To != nil && last.Epoch < epoch):
		now := time.Now()
		h.begin(id, name, epoch, false, now)
		h.end("", now) // a heartbeat of that master reopens the term
	}
}
