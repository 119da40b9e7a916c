package messages

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// A leftover is a message that was left in flight with no publish in doubt, and whose source repeats what it got no
// answer for. It is no problem if it never comes again, because then its source does not want it any more.

// leftoverTime is for how long a leftover stays in flight.
const leftoverTime = 24 * time.Hour

var errNotRepeated = errors.New("it was left in flight, and its source did not deliver it again")

// IsLeftover reports whether the message with this id needs no operator, provided that nobody works on it.
func (a *API) IsLeftover(id string) bool {
	f, ok := a.get(id)
	return ok && a.isLeftover(&f.entry, &f.Message)
}

func (a *API) isLeftover(e *cache.Entry, m *mirror.Message) bool {
	if e.InFlight && m.Delivered() {
		r := m.Record()
		r.Diverged = e.Orphan != nil
		return r.IsLeftover()
	}
	if !e.InFlight || !m.Repeats {
		return false
	}
	versions := []cache.Entry{*e}
	if e.Orphan != nil { // what a deposed master has begun to publish is in its own version of the entry
		versions = append(versions, a.named.OrphansOf(e.Key)...)
	}
	return !slices.ContainsFunc(versions, func(v cache.Entry) bool {
		entry := admin.DescribeEntry(v.Key, v.Value, v.InFlight)
		entry.Parcels = nil // those that were still due are no doubt
		entry.Advise(false)
		entry.DoubtBefore(a.cfg.TrustedSince())
		return entry.Todo == admin.TodoCheck
	})
}

// endedElsewhere reports whether a deposed master has completed the last attempt of an adapter's message, according to
// the diverged entries. Its source may have the answer then, and would never deliver the message again.
func endedElsewhere(m *mirror.Message, diverged []cache.Entry) bool {
	return m.Repeats && slices.ContainsFunc(diverged, func(e cache.Entry) bool {
		end, err := mirror.Unmarshal(e.Value)
		sameAttempt := end.Epoch == m.Epoch && end.Attempts == m.Attempts && end.Workflow == m.Workflow
		return err == nil && end.State == mirror.Done && sameAttempt
	})
}

// Sweeper ends old leftovers, so that they do not fill the room for messages in flight. One goroutine uses it.
type Sweeper struct {
	Room int // how many messages may be in flight

	maxAge time.Duration // 0: leftoverTime
	next   time.Time     // of the next search
	keys   hookKeys
	stalls stalls // of the last search
	lost   []loss // the oldest first
	// sources has the reports of the consumers at the last sweep.
	sources []ledger.Source
	// consumed has the result of hasConsumed for each workflow that has no source.
	consumed map[string]bool
}

// loss is a half-done delivery that was given up within the last leftoverTime, and that nobody has seen to since.
type loss struct {
	*ledger.Record
	at time.Time
}

// maxLosses limits the losses that a Sweeper remembers.
const maxLosses = 1000

// Sweep ends as failed the leftovers that are older than leftoverTime. It ends younger ones while they take more than
// half of the room, or their payloads make the memory short. The oldest go first, but deliveries with a completed
// effect go last, and those that owe an undo stay. Sweep also ends as done what a deposed master has completed. Only a
// master calls it.
func (s *Sweeper) Sweep(ctx context.Context, a *API) {
	now := time.Now()
	s.readSources(a, now)
	if now.Before(s.next) {
		return
	}
	type leftover struct {
		id          string
		age         time.Duration
		takesMemory bool
		halfDone    *ledger.Record // nil unless it is a delivery with a completed effect
	}
	var all []leftover
	s.stalls = stalls{}
	s.lost = slices.DeleteFunc(s.lost, func(l loss) bool {
		f, ok := a.get(l.Key)
		return now.Sub(l.at) > leftoverTime || ok && f.Error != errNotRepeated.Error()
	})
	observed := map[string]bool{}
	for _, key := range s.keys.read(a.named) {
		f, ok := a.get(key)
		runs := a.cfg.Mirror.Runs(key)
		var halfDone *ledger.Record
		owes := false
		if f.Delivered() && f.entry.InFlight {
			r := f.Record()
			observed[r.Key] = true
			owes = r.OwedUndo() != ""
			if s.stalls.observe(&r, f.entry.Age, runs, now); r.Has(ledger.EffectCompleted) {
				halfDone = &ledger.Record{Key: r.Key, Workflow: r.Workflow}
			}
		}
		switch {
		case !ok, runs:
		case f.entry.Orphan != nil && endedElsewhere(&f.Message, a.named.OrphansOf(f.entry.Key)):
			_ = a.cfg.Mirror.Settle(f.ID, mirror.Done) // it has come again, or the term is over
		case !owes && a.isLeftover(&f.entry, &f.Message):
			all = append(all, leftover{f.ID, f.entry.Age, len(f.Payload) > 0 || f.Delivered(), halfDone})
		}
	}
	s.stalls.observeExhausted(a.cfg.Ledger)
	s.stalls.observeFailing(a.cfg.Ledger, observed, now)
	s.next = now.Add(min(restFactor*time.Since(now), maxRest))
	worth := func(l leftover) int {
		if l.halfDone != nil {
			return 1
		}
		return 0
	}
	slices.SortFunc(all, func(a, b leftover) int { return cmp.Or(worth(a)-worth(b), cmp.Compare(b.age, a.age)) })
	for i, l := range all {
		crowded := len(all)-i > s.Room/2 || l.takesMemory && !a.named.CanDouble()
		if (crowded || l.age > cmp.Or(s.maxAge, leftoverTime)) && ctx.Err() == nil {
			a.cfg.Abandon(ctx, l.id, errNotRepeated)
			err := a.cfg.Mirror.Deliveries().Drop(l.id, errNotRepeated) // it may have come again
			if err == nil && l.halfDone != nil {
				s.lost = append(s.lost[max(0, len(s.lost)+1-maxLosses):], loss{l.halfDone, now})
			}
		}
	}
}

// Findings returns the deliveries that did not get on at the last search, those that were given up half done, and the
// sources that cannot be read.
func (s *Sweeper) Findings() Findings {
	all := stalls{}
	maps.Copy(all, s.stalls)
	for _, l := range s.lost {
		all.add(l.Record, givenUp, l.at)
	}
	f := all.findings()
	f.addSources(s.sources, time.Now())
	return f
}
