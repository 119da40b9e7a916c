package natshook

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// The tests with a server are in test/adapters, so that this module does not require one.

func TestWrongArgumentsAreRefusedTogether(t *testing.T) {
	c := jetstream.ConsumerConfig{Name: "shop", AckPolicy: jetstream.AckAllPolicy, DeliverSubject: "push"}
	err := Consume(t.Context(), nil, Options{Concurrency: -1}, nil, nil, "orders.>", c)
	for _, want := range []string{"handler", "Concurrency", "orders.>", "Durable is", "DeliverSubject", "AckPolicy"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q in it", err, want)
		}
	}
}

// Like the server, the loop takes a new message only while no failed one is due.
func TestFailingMessagesLeaveTimeForTheOthers(t *testing.T) {
	const took, span = 3 * time.Second, 2 * time.Hour
	for _, failing := range []int{1, 5, 10, 100} {
		var r retries
		var free time.Duration
		began := time.Now()
		due, tries := slices.Repeat([]time.Time{began}, failing), make([]int, failing)
		for now := began; now.Sub(began) < span; {
			next := slices.MinFunc(due, time.Time.Compare)
			i, idle := slices.Index(due, next), max(next.Sub(now), 0)
			free, now = free+idle, now.Add(idle+took)
			tries[i]++
			due[i] = now.Add(r.pause(now, tries[i], took))
		}
		if free < span*4/10 || slices.Min(tries) < 10 {
			t.Errorf("%d failing messages leave %s of %s, and one had %d tries", failing, free, span, slices.Min(tries))
		}
	}
}
