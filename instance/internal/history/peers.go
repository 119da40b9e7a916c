package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// toLocalClock limits the length of a peer's history, and converts its times to the clock of this machine. The
// parameter asked is the time at which the request was sent.
func toLocalClock(v admin.History, asked time.Time) admin.History {
	v.Terms = v.Terms[max(0, len(v.Terms)-maxTerms):]
	v.Changes = v.Changes[max(0, len(v.Changes)-maxTerms):]

	// The peer has read its clock, v.Now, between the request and the present. If v.Now lies outside this span, the
	// peer's clock is off by at least its distance from the span. Only that much is corrected.
	ahead := max(0, time.Until(v.Now.Time)) + min(0, v.Now.Sub(asked))
	for i := range v.Terms {
		t := &v.Terms[i]
		t.From.Time = t.From.Add(-ahead)
		if t.To != nil {
			t.To.Time = t.To.Add(-ahead)
		}
	}

	for i := range v.Changes {
		v.Changes[i].Time.Time = v.Changes[i].Time.Add(-ahead)
	}
	return v
}

// views collects the histories of this instance and of its peers. It does not wait for peers whose heartbeats
// have stopped. The result is complete if all remaining peers have answered.
func (h *History) views(ctx context.Context) (views []admin.History, complete bool) {
	asked := time.Now()
	views = []admin.History{h.View()}
	v, _ := h.cfg.View() // without a view there are no peers to wait for
	awaited := slices.DeleteFunc(v.Peers, func(p election.PeerView) bool { return p.Age >= h.cfg.Lease })

	for answer := range h.cfg.Ask(ctx) {
		view := toLocalClock(answer.History, asked)
		views = append(views, view)
		awaited = slices.DeleteFunc(awaited, func(p election.PeerView) bool { return p.ID.String() == view.ID })
		if len(awaited) == 0 {
			break
		}
	}
	return views, len(awaited) == 0
}

// Combined returns which instances were master, with the begin and end of each term. It combines what this
// instance saw with the histories of all other instances that answer, and lists those that do not.
func (h *History) Combined(ctx context.Context) admin.History {
	views, _ := h.views(ctx)
	all := admin.History{
		Terms:    h.termsOf(views),
		Changes:  []admin.Change{},
		Instance: h.cfg.Name,
		ID:       h.cfg.ID.String(),
		Now:      admin.Time{Time: time.Now()},
	}

	st := h.cfg.Status()
	for _, v := range views {
		all.DownOn = cmp.Or(all.DownOn, v.DownOn)
		all.Changes = append(all.Changes, v.Changes...)
		// With protocol 3.3 the name of a peer is its address.
		st.Peers = slices.DeleteFunc(st.Peers, func(p admin.Peer) bool { return p.ID == v.ID || p.Name == v.Instance })
		st.Missing = slices.DeleteFunc(st.Missing, func(name string) bool { return name == v.Instance })
	}

	slices.SortStableFunc(all.Changes, func(a, b admin.Change) int { return a.Time.Compare(b.Time.Time) })

	all.Unheard = append([]string{}, st.Missing...)
	for _, p := range st.Peers {
		all.Unheard = append(all.Unheard, p.Name)
	}
	slices.Sort(all.Unheard)
	all.Unheard = slices.Compact(all.Unheard)
	return all
}

// CombinedTerms returns only the terms of [History.Combined], which need no status.
func (h *History) CombinedTerms(ctx context.Context) []admin.Term {
	views, _ := h.views(ctx)
	return h.termsOf(views)
}

// termsOf merges the terms in the histories of several instances.
func (h *History) termsOf(views []admin.History) []admin.Term {
	terms := merge(views)
	for i := range terms {
		mergeUnseen(&terms[i], terms, views)
		mergeOutages(&terms[i], views, h.cfg.Lease)
	}
	if !h.cfg.EpochsGrow {
		slices.SortStableFunc(terms, func(a, b admin.Term) int { return a.From.Compare(b.From.Time) })
	}
	return terms
}
