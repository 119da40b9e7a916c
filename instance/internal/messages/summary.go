package messages

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// A list contains the number of all matches, and the messages that were changed last. Both would require reading the
// whole cache. To avoid that, each block of the cache has a summary. It is computed when a request needs it, and again
// only after the block has changed, so it costs writers nothing.

// summaries has the summary of each block.
type summaries struct {
	mu     sync.Mutex // guards blocks, and lets one request update them at a time
	blocks []summary
}

// summary describes the messages of one block. It is replaced, and never changed.
type summary struct {
	version uint64 // the version of the block
	groups  []group
}

// group counts the messages of a block that have the same traits.
type group struct {
	traits
	count          int
	oldest, newest int64 // the earliest and the latest time of their last changes
}

type traits struct {
	workflow, state          string
	run, inFlight, mayRepeat bool
	mayBeUnfinished          bool
	mayBeInDoubt             bool
}

func traitsOf(e *cache.Entry, m *mirror.Message) traits {
	return traits{m.Workflow, stateOf(m), m.Flow(), e.InFlight, mayRepeat(m), mayBeUnfinished(e, m), mayBeInDoubt(m)}
}

// summarise returns the blocks of the cache and their summaries. If ctx ends, the summaries are incomplete, and the
// next call continues the work.
func (a *API) summarise(ctx context.Context) (cache.Blocks, []summary) {
	s := &a.summaries
	s.mu.Lock()
	defer s.mu.Unlock()

	blocks := a.named.Blocks()
	all := make([]summary, len(blocks.Versions))
	copy(all, s.blocks)
	for i, version := range blocks.Versions {
		if (version == 0 || version != all[i].version) && ctx.Err() == nil {
			all[i] = summary{version: version}
			blocks.Walk(i, nil, all[i].add)
		}
	}

	s.blocks = all
	return blocks, all
}

func (s *summary) add(e *cache.Entry) {
	m, ok := decode(e)
	if !ok {
		return
	}

	t := traitsOf(e, &m)
	i := slices.IndexFunc(s.groups, func(g group) bool { return g.traits == t })
	if i < 0 {
		i, s.groups = len(s.groups), append(s.groups, group{traits: t, oldest: m.Updated, newest: m.Updated})
	}

	g := &s.groups[i]
	g.count, g.oldest, g.newest = g.count+1, min(g.oldest, m.Updated), max(g.newest, m.Updated)
}

// estimate is what a summary says about the messages that a filter selects.
type estimate struct {
	block  int
	count  int   // the greatest number of messages that can match
	exact  bool  // whether exactly that many match
	newest int64 // no matching message was changed later than this
}

// estimate applies a filter that is not restricted to the messages in flight.
func (s *summary) estimate(f *filter, now int64) estimate {
	readsMessages := f.onlyRepeated || f.onlyUnfinished || f.onlyInDoubt
	e := estimate{exact: f.Search == "" && !readsMessages, newest: math.MinInt64}
	minAge, maxAge := f.OlderMs, cmp.Or(f.NewerMs, math.MaxInt64)
	for _, g := range s.groups {
		least := max(0, now-g.newest)
		most := max(0, now-g.oldest) // the ages of the group
		switch {
		case cmp.Or(f.Workflow, g.workflow) != g.workflow, cmp.Or(f.State, g.state) != g.state:
		case f.onlyRepeated && !g.mayRepeat, f.onlyUnfinished && !g.mayBeUnfinished, f.onlyInDoubt && !g.mayBeInDoubt:
		case most < minAge, least > maxAge:
		default:
			e.count, e.newest = e.count+g.count, max(e.newest, g.newest)
			e.exact = e.exact && least >= minAge && most <= maxAge
		}
	}
	return e
}
