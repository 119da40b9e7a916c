package instance

import (
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// truth is what really happened to one message, by the rules of docs/reference/hooks.md:
// the reference of TestHooksModel.
type truth struct {
	state     mirror.State // 0: it never began
	runs      int          // workflows under way
	begun     int          // and how many there have been
	asked     int          // fences that have not answered
	completed bool         // one of the workflows that overlap has
	steps     []*truthStep
	// untold: there was no room for its start, and what is known of it is older.
	untold bool
	maybe  bool           // a fence has asked to tell it, and was refused: what comes next may
	shown  mirror.State   // state, as far as it could be told
	was    []mirror.State // what it was since all was last written, and is
	vague  bool           // events of its steps were dropped

	inherited bool // it was in flight when the present attempt began
	refused   bool // the last fence of the present attempt was refused
	// A fence overtakes the queue of events, so the mirror may take a message for inherited whose last end is not
	// written yet. That is the safe side: it stays in flight instead of failing.
	seemsInherited bool
	mayStay        bool // it has failed, but may be listed as in flight for that reason

	// A workflow that completes the message erases no doubt that another one has left.
	wrapped, posted bool // whether each of the two workflows has had the message
	mayKeepDoubt    bool // both have, and a publish was in doubt when one of them completed
	begunAgain      bool // a workflow has begun since the last completion
}

// truthStep is one run of a step.
type truthStep struct {
	name  string
	phase profiler.Phase // Started: nobody told how it ended
	late  bool           // its message has ended before it
	never bool           // its fence refuses: known or not, until that is told
	begun int            // truth.begun when a fence let it run; 0: none did
}

// publish says whether the step shows outside. The names are those of hooksWorld.
func (s *truthStep) publish() bool { return s.name != "validate" }

func (m *truth) set(s mirror.State) {
	m.state = s
	if !m.untold {
		m.shown = s
		m.was = append(m.was, s)
	}
}

// begin is the start of a workflow, of which so many events were dropped. untold:
// it opens a message, and that is not told.
func (m *truth) begin(dropped uint64, untold bool) {
	m.untold = untold || m.untold && dropped > 0
	if m.runs+m.asked == 0 {
		m.completed, m.refused = false, false
		m.inherited = m.shown == mirror.InFlight
		m.seemsInherited = m.mayStay || slices.Contains(m.was, mirror.InFlight)
		m.steps = slices.DeleteFunc(m.steps, func(s *truthStep) bool { return !s.publish() })
	}
	m.runs++
	m.begun++
	m.begunAgain = true
	m.set(mirror.InFlight)
}

// end is the end of a workflow. told: there was room to say so.
func (m *truth) end(completed, interrupted, told bool) {
	m.runs--
	m.completed = m.completed || completed
	m.begunAgain = m.begunAgain && !completed
	m.close(interrupted && !completed, told)
}

// close ends the message if nothing of it is under way.
func (m *truth) close(interrupted, told bool) {
	if m.runs+m.asked > 0 {
		return
	}
	m.untold = m.untold && !told && !m.maybe
	for _, s := range m.steps {
		s.late = true
	}
	m.mayStay = m.seemsInherited && m.refused && !m.completed
	switch {
	case interrupted:
		m.set(mirror.InFlight)
	case m.completed:
		inDoubt := slices.ContainsFunc(m.steps, func(s *truthStep) bool {
			return s.publish() && s.phase != profiler.Completed
		})
		inDoubt = inDoubt || m.mayKeepDoubt
		// The mirror also keeps the doubt if it has missed the completion, or the workflow has begun again since.
		m.mayKeepDoubt = m.wrapped && m.posted && (inDoubt || m.vague) || inDoubt && (m.vague || m.begunAgain)
		m.steps, m.vague = nil, false
		m.set(mirror.Done)
	case m.inherited && m.refused: // no sender may be left to deliver it again
		m.steps = slices.DeleteFunc(m.steps, func(s *truthStep) bool { return !s.publish() })
		m.set(mirror.InFlight)
	default:
		m.steps = slices.DeleteFunc(m.steps, func(s *truthStep) bool { return !s.publish() })
		m.set(mirror.Failed)
	}
	m.vague = m.vague || m.untold || m.maybe
	m.untold, m.maybe = false, false
}

func (m *truth) step(name string) *truthStep {
	s := &truthStep{name: name, phase: profiler.Started}
	m.steps = append(m.steps, s)
	return s
}

func (m *truth) stop(s *truthStep, completed bool) {
	switch {
	case s.late:
	case !s.publish():
		m.drop(s)
	case completed:
		s.phase = profiler.Completed
	default:
		s.phase = profiler.Failed
	}
}

func (m *truth) drop(s *truthStep) {
	m.steps = slices.DeleteFunc(m.steps, func(o *truthStep) bool { return o == s })
}

// flushed is called when all that was told is written.
func (m *truth) flushed() { m.was = append(m.was[:0], m.shown) }

// words are the steps of a message as a successor reads them, each run by itself; with
// those that will never run, or without.
func (m *truth) words(never bool) string {
	var all []string
	for _, s := range m.steps {
		if never || !s.never {
			all = append(all, s.name+" "+s.phase.String())
		}
	}
	slices.Sort(all)
	return fmt.Sprint(all)
}

func wordsOf(msg *mirror.Message) string {
	var all []string
	for _, s := range msg.Steps {
		all = append(all, s.Name+" "+s.Phase.String())
	}
	slices.Sort(all)
	return fmt.Sprint(all)
}

// withoutOldDoubt returns the steps without the publishes in doubt that exceed those since the last completion.
func (m *truth) withoutOldDoubt(steps []mirror.Step) []mirror.Step {
	recent := map[string]int{}
	for _, s := range m.steps {
		recent[s.name+s.phase.String()]++
	}
	return slices.DeleteFunc(slices.Clone(steps), func(s mirror.Step) bool {
		recent[s.Name+s.Phase.String()]--
		return s.Publish() && s.Phase != profiler.Completed && recent[s.Name+s.Phase.String()] < 0
	})
}

// differs says what is wrong with what an instance knows, or "". When not all is
// written it may be what was so a moment before.
func (m *truth) differs(msg mirror.Message, known, seen, listed, flushed bool) string {
	may := m.was
	if flushed {
		may = []mirror.State{m.shown}
	}
	if m.maybe {
		may = append(slices.Clone(may), m.state)
	}
	if m.mayStay {
		may = append(slices.Clone(may), mirror.InFlight)
	}
	if m.mayKeepDoubt {
		msg.Steps = m.withoutOldDoubt(msg.Steps)
	}
	switch {
	case !slices.Contains(may, msg.State):
		return fmt.Sprintf("it is %v; it was %v", msg.State, may)
	case seen != (msg.State == mirror.Done) || listed != (msg.State == mirror.InFlight) || known != (msg.State != 0):
		return fmt.Sprintf("it is %v, Seen says %v, InFlight lists it: %v", msg.State, seen, listed)
	case flushed && !m.vague && !m.untold && wordsOf(&msg) != m.words(true) && wordsOf(&msg) != m.words(false):
		return fmt.Sprintf("its steps are %s; they were %s", wordsOf(&msg), m.words(true))
	}
	return ""
}
