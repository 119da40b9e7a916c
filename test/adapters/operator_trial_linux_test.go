package adapters

import (
	"context"
	"errors"
	"log"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// broker is the topic or stream of one trial.
type broker interface {
	create()
	remove()
	publish(order string)
	// expire removes the first n orders.
	expire(n int)
	// hasPosition reports whether the broker has stored where the consumer is.
	hasPosition() bool
	consume(context.Context, *profiler.Step) error
}

// trial is a consumer with its broker and receiver. Its cluster is a ledger in memory, in which a report is visible
// without the minute that the status waits.
type trial struct {
	t *testing.T
	// name is that of the workflow, the topic or stream, and the group.
	kind, name string
	broker     broker
	line       line
	log        func() string
	cluster    *memory.Cluster
	ledger     *ledger.Ledger
	notices    *notices.Board
	stop       func()
	// options are those of the workflow.
	options []profiler.StepOption
	// atEnd makes the consumer skip what was published before its first start.
	atEnd bool
	// partition receives the next orders.
	partition int32
	placed    map[string]int

	// mu guards the fields below, whose keys are orders.
	mu             sync.Mutex
	tries, shipped map[string]int
	hooks          map[string]func() error
}

func newTrial(t *testing.T, kind, name string, log func() string) *trial {
	s := &trial{t: t, kind: kind, name: name, log: log, stop: func() {}, hooks: map[string]func() error{}}
	s.placed, s.tries, s.shipped = map[string]int{}, map[string]int{}, map[string]int{}
	s.forget()
	t.Cleanup(func() {
		for line := range strings.Lines(log()) {
			if t.Failed() && strings.Contains(line, name) {
				t.Logf("%.400s", line)
			}
		}
	})
	return s
}

// forget empties the cluster, so that only the broker's position prevents a repetition.
func (s *trial) forget() {
	s.cluster = new(memory.Cluster)
	s.notices = new(notices.Board)
	s.ledger = ledger.New(s.cluster.Promote(false))
}

// Ledger and Observe make the trial the plugin of a master.
func (s *trial) Ledger() *ledger.Ledger   { return s.ledger }
func (s *trial) Notices() *notices.Board  { return s.notices }
func (s *trial) Observe([]profiler.Event) {}

func (s *trial) start() { s.stop = s.run(s.name, s.broker.consume) }

func (s *trial) startReading() {
	s.start()
	s.await("the broker has the position", s.broker.hasPosition)
}

func (s *trial) run(workflow string, consume func(context.Context, *profiler.Step) error) (stop func()) {
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{s}})
	check(s.t, err)
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := consume(ctx, p.Workflow(workflow, s.options...)); err != nil || ctx.Err() == nil {
			s.t.Errorf("Consume has returned %v", err)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func (s *trial) handle(ctx context.Context, order string) error {
	s.mu.Lock()
	s.tries[order]++
	hook := s.hooks[order]
	s.mu.Unlock()
	if hook != nil {
		if err := hook(); err != nil {
			return err
		}
	}
	_, err := profiler.Effect(ctx, "ship", "", func(context.Context, string) (bool, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.shipped[order]++
		return true, nil
	})
	return err
}

// before sets what the handler does before it ships an order.
func (s *trial) before(order string, hook func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hooks[order] = hook
}

// hold blocks the handler of an order until release is called.
func (s *trial) hold(order string) (release func()) {
	held, release := context.WithTimeout(s.t.Context(), 3*patience)
	s.before(order, func() error { <-held.Done(); return nil })
	return release
}

// skipHistory publishes the first order, and lets the consumer begin after it. That order must never be shipped.
func (s *trial) skipHistory() {
	s.broker.publish("history")
	s.atEnd = true

	// A new consumer of NATS begins at the end of its leader's replica, which may still lack a confirmed message.
	if n, ok := s.broker.(*stream); ok {
		n.awaitReplicas(1)
	}
}

// place publishes orders that have to be shipped.
func (s *trial) place(orders ...string) {
	for _, order := range orders {
		s.placed[order] = 1
		s.broker.publish(order)
	}
}

func (s *trial) ship(orders ...string) {
	s.t.Helper()
	s.place(orders...)
	for _, order := range orders {
		s.awaitShipment(order)
	}
}

func (s *trial) count(of map[string]int, order string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return of[order]
}

func (s *trial) await(what string, done func() bool) {
	s.t.Helper()
	lab.Wait(s.t, what, 2*patience, done)
}

// request repeats an operator's request until it succeeds, because a real broker applies a change only after a moment.
func (s *trial) request(send func(context.Context) error) {
	s.t.Helper()
	deadline := time.Now().Add(patience)
	s.await("the broker accepts a request", func() bool {
		err := send(s.t.Context())
		if time.Now().After(deadline) {
			check(s.t, err)
		}
		return err == nil
	})
}

func (s *trial) awaitShipment(order string) {
	s.t.Helper()
	s.await(order+" is shipped", func() bool { return s.count(s.shipped, order) > 0 })
}

func (s *trial) awaitTries(order string, n int) {
	s.t.Helper()
	s.await(order+" is tried", func() bool { return s.count(s.tries, order) >= n })
}

// logged returns how many lines of this trial's log contain the text.
func (s *trial) logged(text string) (n int) {
	for line := range strings.Lines(s.log()) {
		if strings.Contains(line, text) && strings.Contains(line, "workflow="+s.name) {
			n++
		}
	}
	return n
}

func (s *trial) awaitLog(text string) {
	s.t.Helper()
	s.await("the log has "+text, func() bool { return s.logged(text) > 0 })
}

func (s *trial) wantLogged(text string, want int) {
	s.t.Helper()
	if got := s.logged(text); got != want {
		s.t.Errorf("%d lines of the log have %q, want %d", got, text, want)
	}
}

func (s *trial) awaitReport(mode call.SourceState, text string) {
	s.t.Helper()
	s.await("the consumer reports: "+string(mode)+" "+text, func() bool {
		return slices.ContainsFunc(s.notices.Sources(), func(r notices.Source) bool {
			return r.State == mode && strings.Contains(r.Error, text) && strings.Contains(r.Brokers, "127.0.0.1:")
		})
	})
}

func (s *trial) judge() {
	s.place("final") // a repetition would come before it
	for order := range s.placed {
		s.awaitShipment(order)
	}
	s.awaitReport(call.Reading, "")
	s.stop()
	if !maps.Equal(s.shipped, s.placed) {
		s.t.Errorf("the shipments are %v, want %v", s.shipped, s.placed)
	}
	if left := s.notices.Sources(); len(left) > 0 {
		s.t.Errorf("reports remain after the stop: %v", left)
	}
}

// captureLog diverts the default logger, and returns a function that reads it.
func captureLog(t *testing.T) func() string {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	log.SetOutput(file)
	t.Cleanup(func() {
		log.SetOutput(os.Stderr)
		file.Close()
	})
	return func() string { return string(must(os.ReadFile(file.Name()))) }
}

// line is the network between a consumer and its broker.
type line struct {
	losesAcks atomic.Bool

	// mu guards the fields below.
	mu    sync.Mutex
	isCut bool
	conns []net.Conn
}

func (l *line) Dial(network, address string) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isCut {
		return nil, &net.OpError{Op: "dial", Net: network, Err: errors.New("the line is cut")}
	}
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	l.conns = append(l.conns, conn)
	return lineConn{conn, l}, nil
}

// dials returns how many connections were made since the last call of setCut.
func (l *line) dials() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.conns)
}

func (l *line) setCut(cut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, conn := range l.conns {
		conn.Close()
	}
	l.isCut, l.conns = cut, nil
}
