package instance

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

var (
	programs    = flag.Int("programs", effort.Count(100, 400), "random programs of TestHooksModel")
	programSeed = flag.Uint64("program", 1, "the first of them")
)

// TestHooksModel runs random programs on instances that succeed each other. Each attempt of a message is posted as
// reports, wrapped, or delivered. The test compares what the program is told, and what a successor finds, with the
// rules in hooks_truth_test.go.
func TestHooksModel(t *testing.T) {
	t.Parallel()
	const programsPerCluster = 20
	counts := map[string]int{}
	for n := 0; n < *programs && !t.Failed(); n += programsPerCluster {
		synctest.Test(t, func(t *testing.T) {
			first := *programSeed + uint64(n)
			w := &hooksWorld{hooksCluster: newHooksCluster(t, first, nil), counts: counts}
			defer w.close()
			defer w.abandonAttempts() // A program that fails leaves some.

			for i := range uint64(min(programsPerCluster, *programs-n)) {
				w.runProgram(first + i)
				if t.Failed() {
					t.Fatalf("replay: go test ./instance -run TestHooksModel -program %d -programs %d\n%s",
						first, i+1, strings.Join(w.log, "\n"))
				}
			}
		})
	}

	t.Log(counts)
	if *programs < 400 || t.Failed() {
		return
	}

	// A search that never gets anywhere proves nothing.
	for _, event := range []string{
		"crash", "lost write", "handover", "restart", "second start", "duplicate", "refused producer",
		"refused end", "skipped effect", "changed style", "cancel", "stranded",
	} {
		if counts[event] == 0 {
			t.Errorf("no program had any %s", event)
		}
	}
}

// hooksWorld is a cluster, and the program that runs on its master.
type hooksWorld struct {
	*hooksCluster
	counts map[string]int

	rng      *rand.Rand
	log      []string
	messages []*modelMessage
}

// modelMessage is a message of the program.
type modelMessage struct {
	id    string
	truth messageTruth
	// uncommitted has each record that a successor may find. The first is known to be committed.
	uncommitted []messageTruth

	attempt     modelAttempt // nil unless the message is being processed
	style       style        // the style of that attempt
	producer    int          // the index of the running producer, or -1
	hasProduced bool         // whether a producer has run in that attempt
}

func (w *hooksWorld) note(event, format string, args ...any) {
	w.counts[event]++
	w.log = append(w.log, event+" "+fmt.Sprintf(format, args...))
}

// chance is true once in n times.
func (w *hooksWorld) chance(n int) bool { return w.rng.IntN(n) == 0 }

// runProgram runs the program of a seed, and leaves nothing in flight.
func (w *hooksWorld) runProgram(seed uint64) {
	w.rng = rand.New(rand.NewPCG(seed, 0))
	w.log = nil
	w.messages = nil
	for i := range 1 + w.rng.IntN(2) {
		m := &modelMessage{id: fmt.Sprint(seed, "-", i), producer: -1}
		m.committed()
		w.messages = append(w.messages, m)
	}

	for range 5 + w.rng.IntN(25) {
		if w.move(); w.t.Failed() {
			return
		}
	}

	w.crash()
	for _, m := range w.messages {
		w.begin(m, posted, false)
		w.end(m, true)
	}
	w.look()
}

// move does one random thing.
func (w *hooksWorld) move() {
	m := w.messages[w.rng.IntN(len(w.messages))]
	switch dice := w.rng.IntN(100); {
	case dice < 70:
		w.advance(m)
	case w.isCut && dice < 90, dice < 75:
		w.crash()
	case w.isCut: // Nobody else reaches this master.
	case dice < 80:
		w.note("cut", "")
		w.cut()
	case dice < 83:
		w.handOver()
	case dice < 86:
		w.restartService()
	case dice < 89:
		w.cancel(m)
	default:
		w.look()
	}
}

// advance lets the program take the next step with a message.
func (w *hooksWorld) advance(m *modelMessage) {
	switch {
	case m.attempt == nil && w.isCut:
		w.begin(m, posted, false)
	case m.attempt == nil:
		w.begin(m, style(w.rng.IntN(3)), w.chance(3))
	case m.style == posted && !m.truth.isCancelled && w.chance(8):
		w.begin(m, posted, false)
	case m.producer >= 0:
		w.endProducer(m, !w.chance(3))
	case w.chance(3):
		w.end(m, w.chance(2))
	default:
		w.beginProducer(m, w.rng.IntN(len(producerNames)))
	}
}

// changed notes that the master may have written the message's record.
func (m *modelMessage) changed() { m.uncommitted = append(m.uncommitted, m.truth) }

// committed notes that each successor has the message's record.
func (m *modelMessage) committed() { m.uncommitted = []messageTruth{m.truth} }

func (w *hooksWorld) begin(m *modelMessage, s style, once bool) {
	w.note("begin", "%s %v, once: %v", m.id, s, once)
	isSecondStart := m.attempt != nil
	if isSecondStart {
		w.counts["second start"]++
	}

	attempt, err := w.master.begin("orders", m.id, s, once)
	if want := m.truth.admits(s, once); (attempt != nil) != want {
		w.t.Errorf("%s has begun: %v, with the error %v; want %v", m.id, attempt != nil, err, want)
	}
	if attempt == nil {
		w.counts["duplicate"]++
		m.truth.refuse(s)
		m.changed()
		return
	}

	if m.truth.attempts > 0 && m.truth.isDelivered != (s == delivered) {
		w.counts["changed style"]++
	}
	m.attempt = attempt
	m.style = s
	m.hasProduced = false
	m.producer = -1
	m.truth.begin(s, isSecondStart)
	m.changed()
}

func (w *hooksWorld) beginProducer(m *modelMessage, i int) {
	w.note("producer", "%s of %s", producerNames[i], m.id)
	runs, err := m.attempt.beginProducer(producerNames[i])

	isSkipped := m.truth.producers[i].isStored
	isRefused := !isSkipped && (w.isCut || m.truth.isCancelled)
	if runs != (!isSkipped && !isRefused) || (isRefused && err == nil) {
		w.t.Errorf("the producer runs: %v, with the error %v; want skipped: %v, refused: %v",
			runs, err, isSkipped, isRefused)
	}

	switch {
	case runs:
		m.producer = i
		m.hasProduced = true
		m.truth.beginProducer(i)
		m.committed()
		w.checkSlave(m)
	case isSkipped:
		w.counts["skipped effect"]++
	default:
		w.counts["refused producer"]++
		m.truth.wasRefused = true
		w.end(m, false)
	}
}

func (w *hooksWorld) endProducer(m *modelMessage, succeeds bool) {
	w.note("end of the producer", "of %s, success: %v", m.id, succeeds)
	m.attempt.endProducer(succeeds)
	m.truth.endProducer(m.producer, succeeds)
	m.producer = -1
	m.changed()
}

func (w *hooksWorld) end(m *modelMessage, succeeds bool) {
	w.note("end", "%s, success: %v", m.id, succeeds)
	needsCommit := m.truth.hasPublished() || (m.style == delivered && succeeds)
	ignoresFailure := m.style == wrapped && !m.hasProduced && w.isCut
	isAcknowledged := m.attempt.end(succeeds)
	m.attempt = nil
	m.truth.end(succeeds, w.isStopping)
	m.changed()

	switch {
	case !needsCommit || !succeeds:
	case ignoresFailure: // The attempt has sent nothing, so the next master may repeat it.
	case isAcknowledged == w.isCut:
		w.t.Errorf("the program may acknowledge %s: %v, want %v", m.id, isAcknowledged, !w.isCut)
	case isAcknowledged:
		m.committed()
		w.checkSlave(m)
	default:
		w.counts["refused end"]++
	}
}

// cancel lets an operator cancel a message that is in flight or stranded.
func (w *hooksWorld) cancel(m *modelMessage) {
	isBeingDelivered := m.attempt != nil && m.style == delivered // The model of deliveries covers that.
	if isBeingDelivered || (m.truth.state != mirror.InFlight && !m.truth.isStranded) {
		return
	}

	w.note("cancel", "%s", m.id)
	if err := w.master.ledger.Cancel(m.id); err != nil {
		w.t.Error(err)
	}
	m.truth.cancel()
	m.changed()
}

// checkSlave compares the slave's record at once, because the program relies on its commit.
func (w *hooksWorld) checkSlave(m *modelMessage) {
	if got, want := w.slave.describe(m.id), m.truth.String(); got != want {
		w.t.Errorf("the program goes on with %s, and the slave has %q; want %q", m.id, got, want)
	}
}

// look waits until all is replicated, and compares both copies and the master's lists.
func (w *hooksWorld) look() {
	w.note("look", "")
	time.Sleep(10 * time.Millisecond)
	synctest.Wait()

	for _, m := range w.messages {
		m.committed()
		for _, member := range []*hooksMember{w.master, w.slave} {
			if got, want := member.describe(m.id), m.truth.String(); got != want {
				w.t.Errorf("%s has %q for %s, want %q", member.name, got, m.id, want)
			}
		}
		w.checkLists(m)
	}
}

// checkLists checks whether a program inherits the message, and whether the status names it.
func (w *hooksWorld) checkLists(m *modelMessage) {
	isIt := func(other mirror.Message) bool { return other.ID == m.id }
	isListed := slices.ContainsFunc(w.master.mirror.InFlight(), isIt)
	if want := m.truth.state == mirror.InFlight; isListed != want {
		w.t.Errorf("%s is listed as in flight: %v, want %v", m.id, isListed, want)
	}

	isNamed := slices.Contains(w.master.mirror.Deliveries().Dropped(), m.id)
	if want := m.truth.isStranded && m.truth.state == mirror.Failed; isNamed != want {
		w.t.Errorf("the status names %s: %v, want %v", m.id, isNamed, want)
	}
	if isNamed {
		w.counts["stranded"]++
	}
}

// crash lets the slave take over with what it has, which has to be one of the records since the last commit.
func (w *hooksWorld) crash() {
	w.note("crash", "")
	if !w.isCut {
		w.cut()
	}
	w.takeOver(w.abandonAttempts)

	for _, m := range w.messages {
		got := w.master.describe(m.id)
		isIt := func(t messageTruth) bool { return t.String() == got }
		found := -1
		for i, t := range m.uncommitted {
			if isIt(t) {
				found = i
			}
		}
		if found < 0 {
			w.t.Errorf("the successor has %q for %s, want one of %q", got, m.id, m.uncommitted)
			return
		}

		if !isIt(m.truth) {
			w.counts["lost write"]++
		}
		m.truth = m.uncommitted[found]
		m.truth.interrupt()
	}
	w.look()
}

// abandonAttempts ends the attempts of a master whose term is over, which changes no record.
func (w *hooksWorld) abandonAttempts() {
	for _, m := range w.messages {
		if m.attempt != nil && m.producer >= 0 {
			m.attempt.endProducer(false)
		}
		if m.attempt != nil {
			m.attempt.end(false)
		}
		m.attempt = nil
		m.producer = -1
	}
}

// handOver is a planned change of master. The program ends some of its reported messages during the stop.
func (w *hooksWorld) handOver() {
	w.note("handover", "")
	w.beginStop()
	for _, m := range w.messages {
		if m.attempt != nil && m.style != delivered && m.producer < 0 && w.chance(2) {
			w.end(m, w.chance(3))
		}
	}

	w.look()
	w.takeOver(w.abandonAttempts)
	for _, m := range w.messages {
		m.truth.interrupt()
	}
	w.look()
}

// restartService lets the process die that posts its reports.
func (w *hooksWorld) restartService() {
	w.note("restart", "")
	w.master.steps.Release()
	for _, m := range w.messages {
		if m.attempt != nil && m.style == posted {
			m.attempt = nil
			m.truth.interrupt()
		}
	}
}
