// Package profilertest contains helpers for the tests of packages that use a profiler: a plugin that
// records events, and a profiler that runs as long as the test. Only tests import it.
package profilertest

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// ErrShut is an error with which a test can make Ear refuse producers.
var ErrShut = errors.New("not master")

// Ear is a plugin that records events. With [Listen] it can also refuse producers. Tests may set its fields
// before the first event, and read them after [Heard] or [Ends] has returned.
type Ear struct {
	Payloads []string
	Shut     error  // error with which each commit fails; nil: commits succeed
	Done     string // id of a message for which Seen returns true

	mu     sync.Mutex // guards the fields above and below
	events []string
}

// Observe records the events of a batch.
func (e *Ear) Observe(batch []profiler.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, ev := range batch {
		line := ev.ID + " " + ev.Step.Name() + " " + ev.Phase.String()
		if ev.Phase == profiler.Failed {
			line += ": " + ev.Detail.Err
		}
		if ev.Detail != nil && ev.Detail.Payload != nil {
			e.Payloads = append(e.Payloads, string(ev.Detail.Payload))
		}
		e.events = append(e.events, line)
	}
}

// Answer sets the error with which each commit fails from now on, so that producers are refused. It may be nil.
func (e *Ear) Answer(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.Shut = err
}

// commit returns the outcome of a commit.
func (e *Ear) commit() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.Shut
}

// Seen reports whether id is e.Done. Steps made with profiler.Once call it.
func (e *Ear) Seen(id string) bool { return id == e.Done }

// Listen creates a profiler with the plugin e and a cluster in memory, and runs it until the test ends.
func Listen(t testing.TB, e *Ear) *profiler.Profiler {
	t.Helper()
	cluster := &memory.Cluster{BeforeCommit: e.commit}
	plugins := []profiler.Plugin{e, &master{ledger: ledger.New(cluster.Promote(false))}}
	p, err := profiler.New(profiler.Config{Plugins: plugins, Payload: true})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return p
}

// Heard waits until no message is in flight, and then returns the ends of all steps, like Ends.
func Heard(t testing.TB, p *profiler.Profiler, e *Ear) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for p.Stats().Open > 0 {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("still open: %+v", p.Stats())
		}
	}
	return Ends(t, p, e)
}

// Ends waits until e has received all events, and returns the ends of steps in their order, as lines of
// text.
func Ends(t testing.TB, p *profiler.Profiler, e *Ear) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	err := p.Flush(ctx)
	for errors.Is(err, profiler.ErrNotRunning) && ctx.Err() == nil { // Run has not started yet
		runtime.Gosched()
		err = p.Flush(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(e.events), func(s string) bool { return strings.HasSuffix(s, " started") })
}

// Equal fails the test if the lines got differ from want.
func Equal(t testing.TB, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("heard\n\t%q, want\n\t%q", got, want)
	}
}
