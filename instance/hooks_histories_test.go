package instance

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// TestHooksModel accepts more than one outcome for the histories in this file. These tests fix the released one.

// hooksHistory plays one order of events for the message o-1. The events wait in the profiler until a flush, but a
// fence reaches the mirror at once.
type hooksHistory struct{ *hooksWorld }

// playHistory compares the state, the steps and the doubt that a successor finds after a history.
func playHistory(t *testing.T, want string, history func(hooksHistory)) {
	synctest.Test(t, func(t *testing.T) {
		h := hooksHistory{newHooksWorld(t, 1, map[string]int{})}
		defer h.close()
		history(h)
		h.flush()
		m, _ := h.other().mirror.Get("o-1")
		if got := fmt.Sprintf("%v %s unsettled=%v", m.State, wordsOf(&m), m.Unsettled()); got != want {
			t.Errorf("the message is %s, want %s", got, want)
		}
	})
}

func (h hooksHistory) beginOrder() (context.Context, profiler.Span) {
	return h.master.profiler.Workflow("orders").Begin(context.Background(), "o-1")
}

func (h hooksHistory) beginPublish(ctx context.Context, options ...profiler.StepOption) profiler.Span {
	_, span := h.master.profiler.Producer("publish", options...).Begin(ctx, "")
	return span
}

// inheritDoubt lets the master crash during a publish.
func (h hooksHistory) inheritDoubt() {
	ctx, _ := h.beginOrder()
	h.beginPublish(ctx, profiler.Fence())
	h.crash()
}

func TestLaterWorkflowSettlesThePublishThatItHasOvertaken(t *testing.T) {
	playHistory(t, "in-flight [publish completed publish started] unsettled=false", func(h hooksHistory) {
		first, _ := h.beginOrder()
		second, _ := h.beginOrder()
		h.beginPublish(second).End(outcome(true))
		h.beginPublish(first, profiler.Fence())
	})
}

func TestDoubtStaysIfTheWorkflowBeginsAgainAfterItsCompletion(t *testing.T) {
	playHistory(t, "done [publish started] unsettled=true", func(h hooksHistory) {
		h.inheritDoubt()
		_, first := h.beginOrder()
		_, second := h.beginOrder()
		first.End(outcome(true))
		_, third := h.beginOrder()
		second.End(outcome(false))
		third.End(outcome(false))
	})
}

func TestDoubtStaysIfTheCompletionWasDropped(t *testing.T) {
	playHistory(t, "done [publish started] unsettled=true", func(h hooksHistory) {
		h.inheritDoubt()
		ctx, first := h.beginOrder()
		for p := h.master.profiler; p.Stats().Dropped == 0; {
			_ = p.Service("validate").Do(ctx, "", func(context.Context) error { return nil })
		}
		_, second := h.beginOrder()
		second.End(outcome(true))
		first.End(outcome(false))
	})
}

func TestInheritedMessageFailsIfItsWorkflowFailsWhileAFenceWaits(t *testing.T) {
	playHistory(t, "failed [publish started] unsettled=true", func(h hooksHistory) {
		h.inheritDoubt()
		ctx, order := h.beginOrder()
		h.master.during = func() { order.End(outcome(false)) }
		h.beginPublish(ctx, profiler.Fence())
	})
}
