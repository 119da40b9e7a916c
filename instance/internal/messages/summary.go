package messages

import (
	"cmp"
	"context"
	"math"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// A list contains the number of all matches, and the messages that were changed last. Both would require reading the
// whole cache. To avoid that, each block of the cache's entries has a summary. It is computed when a request needs it,
// and again only after the block has changed, so it costs writers nothing.

// summaries has a summary of the messages in each block of the cache's entries.
type summaries struct {
	mu     sync.Mutex // guards blocks, and lets one request update them at a time
	blocks []*summary
}

// summary counts the messages in one block of the cache's entries. It is replaced, and never changed.
type summary struct {
	version uint64 // the version of the block
	groups  []group
	// At the time readAt, the entries had ages in the cache from leastAge to greatestAge.
	readAt                time.Time
	leastAge, greatestAge time.Duration

	labels labelIndex
	search searchIndex
	// times is nil until a filter needs it, because it takes longer to compute than the rest.
	times *timeIndex
	// hasOrderKeys says that the block has a run with an order key that is not done.
	hasOrderKeys bool
}

// unread is the summary of each block that no request has read yet.
var unread = new(summary)

// group counts the messages of a block that have the same traits.
type group struct {
	traits
	count          int
	oldest, newest int64 // the earliest and the latest time of their last changes
}

// traits are the properties of a message by which a filter can skip it without reading it.
type traits struct {
	workflow, state string
	run, inFlight   bool
	// mayBeSelected has the result of each selector's quick test.
	mayBeSelected [len(delivery.Filters)]bool
}

func (a *API) traitsOf(m *kinds.Entry) traits {
	t := traits{workflow: m.Workflow, state: a.kindOf(m).State(m), run: !m.IsMessage(), inFlight: m.Cached.InFlight}
	for i := range selectors {
		t.mayBeSelected[i] = selectors[i].maySelect(a, m)
	}
	return t
}

// summarise returns the blocks of the cache and their summaries. If ctx ends, the summaries are incomplete, and the
// next call continues the work.
func (a *API) summarise(ctx context.Context) (cachetypes.Blocks, []*summary) {
	return a.summariseWith(ctx, false)
}

// summariseWith is like summarise. With needsTimes, each summary has the index of times.
func (a *API) summariseWith(ctx context.Context, needsTimes bool) (cachetypes.Blocks, []*summary) {
	s := &a.summaries
	s.mu.Lock()
	defer s.mu.Unlock()

	blocks := a.entries.Blocks()
	all := make([]*summary, len(blocks.Versions))
	copy(all, s.blocks)
	var stale []int
	for i, version := range blocks.Versions {
		all[i] = cmp.Or(all[i], unread)
		isCurrent := version != 0 && version == all[i].version
		isComplete := all[i].times != nil || !needsTimes
		if !isCurrent || !isComplete {
			stale = append(stale, i)
		}
	}

	// The first request reads the whole cache, so it uses all processors.
	var readers sync.WaitGroup
	for part := range slices.Chunk(stale, max(leastBlocksForReader, len(stale)/runtime.GOMAXPROCS(0)+1)) {
		readers.Go(func() {
			for _, i := range part {
				if ctx.Err() == nil {
					all[i] = a.summariseBlock(blocks, i, needsTimes)
				}
			}
		})
	}
	readers.Wait()

	s.blocks = all
	return blocks, all
}

// leastBlocksForReader keeps the few changes between two requests on one processor.
const leastBlocksForReader = 32

// summariseBlock reads the block with the index i.
func (a *API) summariseBlock(blocks cachetypes.Blocks, i int, needsTimes bool) *summary {
	s := &summary{version: blocks.Versions[i], readAt: time.Now(), leastAge: math.MaxInt64}
	if needsTimes {
		s.times = newTimeIndex()
	}

	m := new(kinds.Entry) // The selectors make it escape, so all entries share it.
	blocks.WalkPlaces(i, nil, func(place byte, e *cache.Entry) {
		if !m.Read(e) {
			return
		}

		s.hasOrderKeys = s.hasOrderKeys || a.cfg.Runs.NeedsOrder(m)
		s.add(a.traitsOf(m), m.Updated)
		s.leastAge = min(s.leastAge, e.Age)
		s.greatestAge = max(s.greatestAge, e.Age)

		earlierLabels := len(s.labels)
		s.labels.add(place, m)
		s.search.add(place, m, len(s.labels) > earlierLabels)
		if needsTimes {
			s.times.add(place, m.Workflow, a.timesOf(m))
		}
	})
	slices.Sort(s.labels)
	return s
}

// add counts a message with these traits, which was last changed at the time updated.
func (s *summary) add(t traits, updated int64) {
	i := slices.IndexFunc(s.groups, func(g group) bool { return g.traits == t })
	if i < 0 {
		i = len(s.groups)
		s.groups = append(s.groups, group{traits: t, oldest: updated, newest: updated})
	}

	g := &s.groups[i]
	g.count++
	g.oldest = min(g.oldest, updated)
	g.newest = max(g.newest, updated)
}

// estimate is what a summary says about the messages that a filter selects.
type estimate struct {
	block int
	count int   // the greatest number of messages that can match
	exact bool  // whether exactly that many match
	rank  int64 // The blocks are read in this order. If exact is true, no matching message has a greater rank.
	// places has the places in the block of the messages that have to be read. It is nil if none is ruled out.
	places []byte
}

// estimate returns how many messages of the summarised block the filter may select, without reading them. The filter
// must not be restricted to the messages in flight.
func (s *summary) estimate(f *filter, now time.Time) estimate {
	others := s.estimateWithoutTimes(f, now)
	if f.timeTests == nil || s.times == nil {
		return others
	}

	e := s.times.estimate(f.Workflow, &f.timeTests[0])
	if others.count == 0 || e.count == 0 {
		return estimate{}
	}

	// The index knows only the workflow and one condition.
	selectsByAge := f.OlderMs > 0 || f.NewerMs > 0
	hasOtherFilter := f.needsContent() || f.State != "" || selectsByAge
	selectsOnlyByDuration := f.ListsSlowestFirst() && len(f.timeTests) == 1 && !hasOtherFilter
	e.exact = e.exact && selectsOnlyByDuration
	if others.places != nil {
		e.places = others.places
	}
	return e
}

// needsContent reports whether the filter has a condition, apart from the times, that the summaries cannot decide.
func (f *filter) needsContent() bool {
	hasTextFilter := f.Search != "" || f.OrderKey != "" || f.Label != ""
	return hasTextFilter || f.selector != nil
}

// estimateWithoutTimes is like estimate, but ignores the conditions on the stored times.
func (s *summary) estimateWithoutTimes(f *filter, now time.Time) estimate {
	e := estimate{exact: !f.needsContent(), rank: math.MinInt64}
	if f.Label != "" {
		e.places = s.labels.find(f.labelHash)
		if e.places == nil {
			return e
		}
	}

	minAge := f.OlderMs
	maxAge := cmp.Or(f.NewerMs, math.MaxInt64)

	// Both ages of a message have to meet the condition; see codec.Envelope.Ages.
	elapsed := now.Sub(s.readAt)
	e.exact = e.exact && (s.leastAge+elapsed).Milliseconds() >= minAge
	e.exact = e.exact && (s.greatestAge+elapsed).Milliseconds() <= maxAge

	for _, g := range s.groups {
		leastAge := max(0, now.UnixMilli()-g.newest)
		greatestAge := max(0, now.UnixMilli()-g.oldest)
		isOutsideAges := leastAge > 0 && (greatestAge < minAge || leastAge > maxAge)
		hasEndedEarlier := g.newest < f.FromMs && !g.inFlight // An interruption follows the last change.
		if !f.admits(&g.traits) || isOutsideAges || hasEndedEarlier {
			continue
		}

		e.count += g.count
		e.rank = max(e.rank, g.newest)
		e.exact = e.exact && leastAge >= minAge && greatestAge <= maxAge
	}
	return e
}

// admits reports whether the filter may select a message with these traits.
func (f *filter) admits(t *traits) bool {
	switch {
	case f.Workflow != "" && f.Workflow != t.workflow, f.State != "" && f.State != t.state:
		return false
	case f.selector != nil && !t.mayBeSelected[f.selectorAt], f.OrderKey != "" && !t.run:
		return false
	}
	return true
}
