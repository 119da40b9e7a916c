//go:build linux

package hook

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"
)

// sent returns the id and phase of each event of a step that the server has received.
func (s *server) sent(step string) string {
	theReporter().Flush(time.Minute)
	var words []string
	event := regexp.MustCompile(`"id":"([^"]*)","kind":"\w+","step":"` + step + `","phase":"(\w+)"`)
	for _, m := range event.FindAllStringSubmatch(strings.Join(s.seen(), ""), -1) {
		words = append(words, m[1]+" "+m[2])
	}
	return strings.Join(words, ", ")
}

func TestStepCountsForItsCaller(t *testing.T) {
	s := use(t, ok)
	orders, ship := New(Workflow, "orders", false), New(Producer, "ship", true)
	ctx, first := orders.Begin(t.Context(), id("o-1"))
	_, second := orders.Begin(t.Context(), id("o-2"))
	run := func(of string) {
		_, span := ship.Begin(ctx, id(of))
		span.End(nil)
	}
	run("parcel")
	run("o-2")
	second.End(nil)
	first.End(nil)
	run("late")
	want := "o-1 started, o-1 completed, parcel completed, o-2 started, o-2 completed, late started, late completed"
	if got := s.sent("ship"); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestOverlappingRunsOfAProducerEndTogether(t *testing.T) {
	s := use(t, ok)
	ctx, order := New(Workflow, "orders", false).Begin(t.Context(), id("o-1"))
	ship, failure := New(Producer, "ship", true), errors.New("no carrier")
	_, first := ship.Begin(ctx, id("p-1"))
	_, second := ship.Begin(ctx, id("p-2"))
	first.End(&failure)
	second.End(nil)
	order.End(nil)
	if got, want := s.sent("ship"), "o-1 started, o-1 started, o-1 failed, p-2 completed"; got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
