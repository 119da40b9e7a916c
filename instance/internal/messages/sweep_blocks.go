package messages

import (
	"reflect"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/cache/agenda"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// After an outage most messages in flight rest: nobody writes them, and their verdicts change only at a few ages. So
// the Sweeper keeps what it has found in each block of the cache. It reads a block again only if one of its messages
// has changed or has reached such an age, or if the premises have changed.

// premises are the facts outside a resting message on which its verdict depends.
type premises struct {
	epoch, trustedSince uint64
	notices.Consumers
}

func (a *API) readPremises() premises {
	return premises{
		epoch:        a.cfg.Cache.Pos().Epoch,
		trustedSince: a.cfg.TrustedSince(),
		Consumers:    a.cfg.Notices.Consumers(),
	}
}

// mayRest reports whether only a write, the time or other premises can change the verdict about a message. The death of
// a program writes nothing to its messages, and neither does the removal of a diverged version.
func mayRest(m *stuck.Message) bool { return !m.Runs && !m.Diverged && !m.OnSlave }

// block is what a search has found out about some messages. The zero value has none.
type block struct {
	// keys and version are the results of agenda.Blocks.Keys.
	keys    []string
	version uint64
	// The verdicts hold from readAt for the duration holdsFor.
	readAt   time.Time
	holdsFor time.Duration

	stalls stuck.Report
	doubts blockDoubts
	// named has the keys of the messages whose effects in doubt a finding in stalls names.
	named []string
	// idle and busy are this block's share of an idleSearch.
	idle []string
	busy bool
	// completed has the ids of the messages that a deposed master has completed.
	completed []string
	// leftovers have the ages that they had at readAt, and worst includes them all.
	leftovers []leftover
	worst     leftover
}

// maxClockStep is by how much the wall clock may be set before the verdicts are void. Some rules compare that clock
// with stored times.
const maxClockStep = 100 * time.Millisecond

// hasExpired reports whether the time alone may have changed a verdict.
func (b *block) hasExpired(now time.Time) bool {
	if len(b.keys) == 0 {
		return false
	}

	elapsed := now.Sub(b.readAt)
	clockStep := now.Round(0).Sub(b.readAt) - elapsed
	return elapsed >= b.holdsFor || clockStep.Abs() > maxClockStep
}

// updateBlocks reads the blocks whose results may be out of date.
func (s *Sweeper) updateBlocks(a *API) {
	var inFlight agenda.Blocks = a.entries.Agenda()
	versions := inFlight.Versions()

	if present := a.readPremises(); !reflect.DeepEqual(present, s.premises) || len(versions) < len(s.blocks) {
		s.premises = present
		s.blocks = nil
		s.inBlocks = keyCounts{}
		s.namedInBlocks = keyCounts{}
		s.idle = nil
	}
	for len(s.blocks) < len(versions) {
		s.blocks = append(s.blocks, new(block))
	}

	for i, old := range s.blocks {
		if old.version == versions[i] && !old.hasExpired(a.now()) {
			continue
		}

		keys, version, isVisible := inFlight.Keys(i)
		b := a.readBlock(keys, &s.premises)
		b.version = version
		if !isVisible {
			b.holdsFor = 0
		}

		s.replaceBlock(i, b)
	}
}

// replaceBlock stores the new result of the block with the index i.
func (s *Sweeper) replaceBlock(i int, b *block) {
	old := s.blocks[i]
	s.blocks[i] = b
	if !slices.Equal(old.idle, b.idle) {
		s.idle = nil
	}

	s.inBlocks.replace(old.keys, b.keys)
	s.namedInBlocks.replace(old.named, b.named)
}

// keyCounts counts the blocks that have each key. A message can move to another block during a search.
type keyCounts map[string]int

func (counts keyCounts) replace(old, present []string) {
	for _, key := range present {
		counts[key]++
	}
	for _, key := range old {
		counts[key]--
		if counts[key] == 0 {
			delete(counts, key)
		}
	}
}

// readBlock classifies the messages with these keys.
func (a *API) readBlock(keys []string, reports consumers) *block {
	b := &block{keys: keys, readAt: a.now(), holdsFor: stuck.Forever, stalls: stuck.Report{}}
	for _, key := range keys {
		f, ok := a.get(key)
		if !ok || !f.IsMessage() {
			continue
		}

		m, v := a.classifyWith(reports, &f)
		now := a.now()
		b.addVerdict(&m, v, now)
		if m.Runs || !m.InFlight {
			continue
		}

		switch {
		case m.Diverged && endedElsewhere(&f, a.entries.OrphansOf(f.Cached.Key)):
			b.completed = append(b.completed, f.ID)
		case v.Leftover && m.OwedUndo() == "" && !m.KeepsCheckpoint():
			takesMemory := len(f.Payload) > 0 || m.Kind == record.Delivery
			overdue := m.Age - m.Redelivery - now.Sub(b.readAt)
			l := leftover{f.ID, overdue, takesMemory, m.HasProgress()}
			b.leftovers = append(b.leftovers, l)
			b.worst.include(l)
		}
	}
	return b
}

// addVerdict notes what the status has to say about a message, and for how long.
func (b *block) addVerdict(m *stuck.Message, v stuck.Verdict, now time.Time) {
	b.holdsFor = min(b.holdsFor, v.HoldsFor)
	if !mayRest(m) {
		b.holdsFor = 0
	}

	if v.Idle {
		b.idle = append(b.idle, m.Key)
	}
	b.busy = b.busy || (m.Runs && m.Attempts > 1)

	for _, t := range v.Troubles {
		if !t.Case.IsLooseEnd() {
			b.stalls.Add(t)
		}
	}

	if doubtsReportedElsewhere(v) {
		b.named = append(b.named, m.Key)
	} else if m.InFlight && (v.InDoubt || v.PartlyDone) {
		b.doubts.add(m.Doubt(now.Add(-m.Age)), m.Loose.IsSet())
	}
}
