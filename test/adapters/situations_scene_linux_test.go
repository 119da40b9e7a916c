package adapters

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// This file has the steps from which a situation is made. They are the same for all sources.

// parcel is a message as its sender sees it. Each source carries the id in its own way.
type parcel struct{ id, content string }

// inlet is one source with its sender, and the adapter that connects it to the handler of a scene.
type inlet interface {
	// connect passes the source's messages to a master's workflow, until ctx ends. wait returns when the adapter has
	// stopped.
	connect(ctx context.Context, step *profiler.Step) (wait func())
	// send gives the source a message, or makes it deliver an earlier one again.
	send(parcel)
	// nextAnswer waits for the next answer to the last message. After a final one, the source would not deliver that
	// message again by itself.
	nextAnswer(context.Context) (answer string, isFinal bool, _ error)
}

// fault is what happens in one call of an effect.
type fault func(context.Context) error

func failWith(err error) fault { return func(context.Context) error { return err } }

// scene is one cell of the table: a source, a cluster in memory, and the receiver of the handler's effects.
type scene struct {
	t *testing.T
	// name is that of the workflow.
	name    string
	log     func() string
	natsURL string
	inlet   inlet

	// options are those of the workflow, and choosesID sets the adapter's option Key or ID. Both apply from the first
	// message on.
	options   []profiler.StepOption
	choosesID bool

	cluster memory.Cluster
	// ledger belongs to the present master.
	ledger  *ledger.Ledger
	notices *notices.Board
	// stopAdapter is nil while the adapter does not run.
	stopAdapter func()
	// returns counts the calls of the handler that have returned.
	returns atomic.Int32

	// sent has the different messages, and answers what the source has got for them.
	sent     map[parcel]bool
	answers  []string
	follower sync.WaitGroup

	// mu guards the fields below, whose keys are the names of effects.
	mu sync.Mutex
	// early and late have the faults of an effect's next calls, before and after the receiver acts.
	early, late map[string][]fault
	// keys has the idempotency keys that the receiver has got.
	keys map[string][]string
}

func newScene(t *testing.T, name string, log func() string, natsURL string) *scene {
	s := &scene{
		t:       t,
		name:    name,
		log:     log,
		natsURL: natsURL,
		sent:    map[parcel]bool{},
		early:   map[string][]fault{},
		late:    map[string][]fault{},
		keys:    map[string][]string{},
	}
	s.promote()
	return s
}

// end stops all that still runs, also after a failure.
func (s *scene) end() {
	s.ledger.End()
	s.stop()
	s.t.Cleanup(s.follower.Wait) // The test's context has ended by then.

	if s.t.Failed() {
		for _, line := range s.logLines() {
			s.t.Logf("%.400s", line)
		}
	}
}

// masterPlugin connects a profiler to the ledger of one master.
type masterPlugin struct {
	ledger  *ledger.Ledger
	notices *notices.Board
}

func (m masterPlugin) Ledger() *ledger.Ledger  { return m.ledger }
func (m masterPlugin) Notices() *notices.Board { return m.notices }
func (masterPlugin) Observe([]profiler.Event)  {}

func (s *scene) promote() {
	s.notices = new(notices.Board)
	s.ledger = ledger.New(s.cluster.Promote(false))
	s.ledger.SetCluster("test", shell.Target{})
}

// start runs the adapter on the present master, unless it already runs.
func (s *scene) start() {
	if s.stopAdapter != nil {
		return
	}

	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{masterPlugin{s.ledger, s.notices}}})
	check(s.t, err)

	ctx, cancel := context.WithCancel(s.t.Context())
	wait := s.inlet.connect(ctx, p.Workflow(s.name, s.options...))
	s.stopAdapter = func() {
		cancel()
		wait()
	}
}

func (s *scene) stop() {
	if s.stopAdapter != nil {
		s.stopAdapter()
		s.stopAdapter = nil
	}
}

// inBackground runs a consumer, which has to return nil.
func (s *scene) inBackground(consume func() error) (wait func()) {
	var running sync.WaitGroup
	running.Go(func() {
		if err := consume(); err != nil {
			s.t.Errorf("the consumer has returned %v, want nil", err)
		}
	})
	return running.Wait
}

// changeMaster deposes the master without a warning, and starts the adapter on its successor.
func (s *scene) changeMaster() {
	s.ledger.End()
	s.stop()
	s.promote()
	s.start()
}

// stopAsPlanned hands the service over while one effect is in progress, which finishEffect lets end.
func (s *scene) stopAsPlanned(finishEffect func()) {
	s.ledger.Drain(patience)
	finishEffect()
	s.await("the handler returns", func() bool { return s.returns.Load() > 0 })
	s.ledger.AwaitEffects(patience)

	s.stop()
	s.changeMaster()
}

// deliver sends a message, and waits for its final answer.
func (s *scene) deliver(p parcel) { s.send(p)() }

// send sends a message. await waits for its final answer.
func (s *scene) send(p parcel) (await func()) {
	s.inlet.send(p)
	s.sent[p] = true
	s.start()
	return s.follow()
}

// follow collects the answers to the last message. await waits for the final one.
func (s *scene) follow() (await func()) {
	var (
		got []string
		err error
	)
	s.follower.Go(func() {
		ctx, cancel := context.WithTimeout(s.t.Context(), patience)
		defer cancel()

		for isFinal := false; !isFinal && err == nil; {
			var answer string
			answer, isFinal, err = s.inlet.nextAnswer(ctx)
			got = slices.Compact(append(got, answer))
		}
	})

	return func() {
		s.follower.Wait()
		if err != nil {
			s.t.Fatalf("no final answer follows %q: %v", got, err)
		}
		s.answers = append(s.answers, got...)
	}
}

// onlyKey returns the key of the cluster's only message.
func (s *scene) onlyKey() string {
	records := s.cluster.Records()
	if len(records) != 1 {
		s.t.Fatalf("the cluster has %d messages, want 1", len(records))
	}
	return records[0].Key
}

// cancel does what `messages cancel` does.
func (s *scene) cancel() { check(s.t, s.ledger.Cancel(s.onlyKey())) }

// retry does what `messages retry` does, and then has the source deliver the message again.
func (s *scene) retry(p parcel) {
	check(s.t, s.ledger.Retry(s.onlyKey()))

	if _, returnsByItself := s.inlet.(*folderInlet); returnsByItself {
		s.follow()()
	} else {
		s.deliver(p)
	}
}

// before sets the faults of an effect's next calls. The receiver gets nothing of a call whose fault returns an error.
func (s *scene) before(effect string, faults ...fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.early[effect] = faults
}

// hold blocks the next call of an effect before it reaches the receiver, until release is called or its context ends.
// begun waits for that call.
func (s *scene) hold(effect string) (begun, release func()) {
	block, begun, release := s.blockade()
	s.before(effect, block)
	return begun, release
}

// withholdAnswer blocks the next call of an effect after the receiver has acted, until its context ends. acted waits
// for that call.
func (s *scene) withholdAnswer(effect string) (acted func()) {
	block, acted, _ := s.blockade()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.late[effect] = []fault{block}
	return acted
}

// blockade returns a fault that blocks until release is called, or its context ends. reached waits until it blocks.
func (s *scene) blockade() (block fault, reached, release func()) {
	var isReached atomic.Bool
	released, release := context.WithCancel(s.t.Context())

	block = func(ctx context.Context) error {
		isReached.Store(true)
		select {
		case <-released.Done():
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return block, func() { s.await("the effect begins", isReached.Load) }, release
}

// handle is the handler for all sources.
func (s *scene) handle(ctx context.Context) error {
	defer s.returns.Add(1)

	if err := s.effect(ctx, "charge"); err != nil {
		return err
	}
	return s.effect(ctx, "ship")
}

func (s *scene) effect(ctx context.Context, name string) error {
	_, err := profiler.Effect(ctx, name, "", func(ctx context.Context, key string) (bool, error) {
		if err := s.nextFault(s.early, name)(ctx); err != nil {
			return false, err
		}

		s.mu.Lock()
		s.keys[name] = append(s.keys[name], key)
		s.mu.Unlock()

		return true, s.nextFault(s.late, name)(ctx)
	})
	return err
}

// nextFault removes and returns the first fault of an effect. If there is none, the result does nothing.
func (s *scene) nextFault(faults map[string][]fault, effect string) fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(faults[effect]) == 0 {
		return failWith(nil)
	}

	first := faults[effect][0]
	faults[effect] = faults[effect][1:]
	return first
}

// outcome returns what the receiver and the cluster have now.
func (s *scene) outcome() outcome {
	s.mu.Lock()
	defer s.mu.Unlock()

	different := func(keys []string) int { return len(slices.Compact(slices.Sorted(slices.Values(keys)))) }
	o := outcome{charges: different(s.keys["charge"]), shipments: different(s.keys["ship"])}
	o.repeats = len(s.keys["charge"]) + len(s.keys["ship"]) - o.charges - o.shipments

	for i, record := range s.cluster.Records() {
		if i > 0 && record.Stage() != o.stage {
			s.t.Errorf("the messages have the stages %v and %v, want only one", o.stage, record.Stage())
		}
		o.stage = record.Stage()
	}
	return o
}

// isSetAside reports whether a message waits for an operator.
func (s *scene) isSetAside() bool {
	return slices.ContainsFunc(s.cluster.Records(), func(r record.Record) bool { return r.IsSetAside() })
}

// hasAdvice reports whether the adapter has reported a skipped message to the master, for its status.
func (s *scene) hasAdvice() bool {
	return slices.ContainsFunc(s.notices.Mistakes(), func(m notices.Mistake) bool { return m.Kind == call.ReusedID })
}

// heldBack returns what the adapter has reported about the messages whose ids are known with other content.
func (s *scene) heldBack() string {
	for _, source := range s.notices.Sources() {
		if source.HeldBack != "" {
			return source.HeldBack + "; " + source.Discard
		}
	}
	return ""
}

// hasWarned reports whether the adapter has logged a warning, other than one about a try that is repeated.
func (s *scene) hasWarned() bool {
	return slices.ContainsFunc(s.logLines(), func(line string) bool {
		return strings.Contains(line, " WARN ") && !strings.Contains(line, "tried again")
	})
}

// logLines returns the lines of the log that belong to this scene.
func (s *scene) logLines() (lines []string) {
	for line := range strings.Lines(s.log()) {
		if strings.Contains(line, "workflow="+s.name) {
			lines = append(lines, line)
		}
	}
	return lines
}

func (s *scene) await(what string, done func() bool) {
	s.t.Helper()
	lab.Wait(s.t, what, patience, done)
}

var errNoAnswer = errors.New("the source has got no further answer")

// pause waits between two tries of a caller, or two looks at a source. It fails once ctx has ended.
func pause(ctx context.Context) error {
	select {
	case <-time.After(50 * time.Millisecond):
		return nil
	case <-ctx.Done():
		return errNoAnswer
	}
}
