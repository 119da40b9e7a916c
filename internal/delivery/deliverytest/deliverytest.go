// Package deliverytest provides a profiler for the tests of adapters. The test decides the result of each commit.
package deliverytest

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// ErrDeposed is an error with which a commit can fail.
var ErrDeposed = errors.New("mastership has ended")

// Plugin records events and declarations. The only message that is done is the one with the id "done".
type Plugin struct {
	profilertest.Ear

	commit   func() error
	declared sync.Map // the last delivery.Source of each message, by its id
}

// Listen runs a profiler until the test ends. Each wait for a commit calls commit, and returns its result.
func Listen(t testing.TB, commit func() error) (*profiler.Profiler, *Plugin) {
	t.Helper()
	pl := &Plugin{Ear: profilertest.Ear{Done: "done"}, commit: commit}
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{pl}})
	if err != nil {
		t.Fatal(err)
	}

	var running sync.WaitGroup
	ctx := t.Context() // A testing.F panics if this is called after the fuzzing has begun.
	running.Go(func() { _ = p.Run(ctx) })
	t.Cleanup(running.Wait)

	profilertest.Ends(t, p, &pl.Ear) // This waits until Run has begun.
	return p, pl
}

// Declared returns what the adapter has declared about a message.
func (pl *Plugin) Declared(id string) delivery.Source {
	value, _ := pl.declared.Load(id)
	source, _ := value.(delivery.Source)
	return source
}

// Deliveries makes the plugin the store of its profiler.
func (pl *Plugin) Deliveries() delivery.Store { return store{plugin: pl} }

type store struct {
	delivery.Store // nil, because the profiler calls none of the other methods

	plugin *Plugin
}

func (s store) Completed(_, id, _ string) bool { return s.plugin.Seen(id) }

func (s store) Declare(id string, _ uint32, source delivery.Source) {
	s.plugin.declared.Store(id, source)
}

func (store) DeclareParcel(string, uint32, uint32, string) {}

func (store) Term() uint64 { return 1 }

func (s store) Commit(context.Context, uint64) error { return s.plugin.commit() }
