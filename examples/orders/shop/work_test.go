package shop

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// The first master is deposed when the sink has accepted an effect. Its successor repeats only that effect.
func TestWorkAfterTakeover(t *testing.T) {
	for effect, want := range map[string]struct {
		outcome Outcome
		writes  []string
	}{
		Charge: {Outcome{"1", Repeat, Taken}, []string{"charge taken", "charge repeat", "ship taken"}},
		Ship:   {Outcome{"1", "", Repeat}, []string{"charge taken", "ship taken", "ship repeat"}},
	} {
		t.Run(effect, func(t *testing.T) {
			first, takeover := profilertest.New(t)
			term, depose := context.WithCancel(t.Context())
			defer depose()
			successor := make(chan *profiler.Profiler, 1)
			source, sink := NewSource(), NewSink(ticks())
			source.Make()
			market := stand(t, Services{Source: source, Sink: sink, Wrote: func(w Write) {
				if w.Effect == effect && w.Token == token1 {
					successor <- takeover()
					depose()
				}
			}})
			w := Work{Orders: first.Workflow("orders"), Market: market, Token: token1, Workers: 1}
			w.Done = func(o Outcome) { t.Errorf("the deposed master has finished %+v", o) }
			if err := w.Run(term); err != nil {
				t.Fatal(err)
			}

			term, end := context.WithCancel(t.Context())
			defer end()
			var got Outcome
			w.Orders, w.Token, w.Done = (<-successor).Workflow("orders"), token9, func(o Outcome) { got = o; end() }
			if err := w.Run(term); err != nil {
				t.Fatal(err)
			}
			var writes []string
			for _, e := range sink.Books() {
				writes = append(writes, fmt.Sprint(e.Effect, " ", e.Verdict))
			}
			if got != want.outcome || !slices.Equal(writes, want.writes) {
				t.Errorf("got %+v and %q, want %+v", got, writes, want)
			}
			if open := source.Open(); len(open) > 0 {
				t.Errorf("the orders %v are not acknowledged", open)
			}
		})
	}
}

// A lost connection to the sink ends the work, and the order stays with the source.
func TestWorkWithoutSink(t *testing.T) {
	p, _ := profilertest.New(t)
	source := NewSource()
	source.Make()
	markets := make(chan *Client, 1)
	disconnect := func(Attachment) error { return (<-markets).sink.Close() }
	market := stand(t, Services{Source: source, Sink: NewSink(ticks()), Attached: disconnect})
	markets <- market
	w := Work{Orders: p.Workflow("orders"), Market: market, Token: token1}
	if err := w.Run(t.Context()); !errors.Is(err, rpc.ErrShutdown) || len(source.Open()) != 1 {
		t.Errorf("got %v, with the open orders %v", err, source.Open())
	}
}
