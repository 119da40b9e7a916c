package ledger

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file counts the messages that have failed for good, and that keep coming back from a poison topic. They are
// neither stored nor replicated, because the program reports each lap.

// OpCircling says that Call.Message of Call.Workflow has come back from the poison topic Call.Error, after a lap of
// Call.Took. With the mode Withdrawn, it says that the message has succeeded.
const OpCircling Op = "circling"

// maxCircling limits the circling messages that are counted in all workflows together.
const maxCircling = 10_000

// Circle describes the circling messages of one workflow.
type Circle struct {
	Workflow string
	Count    int
	// ID is the first of their ids in the alphabet, and Topic is the poison topic of that message.
	ID, Topic string
}

type lapKey struct{ workflow, id string }

// lap is the latest lap of a message.
type lap struct {
	topic string
	ended time.Time
	took  time.Duration
}

// noteLap carries out OpCircling.
func (l *Ledger) noteLap(c *Call) {
	l.store.Lock()
	defer l.store.Unlock()

	key := lapKey{c.Workflow, c.Message}
	delete(l.laps, key)
	if c.Mode == Withdrawn || len(l.laps) >= maxCircling {
		return
	}

	if l.laps == nil {
		l.laps = map[lapKey]lap{}
	}
	l.laps[key] = lap{topic: record.Cut(c.Error, MaxName), ended: time.Now(), took: c.Took}
}

// Circles returns the workflows that have circling messages, sorted by name.
func (l *Ledger) Circles() []Circle {
	l.store.Lock()
	defer l.store.Unlock()

	// Nobody reports a message that was removed from the broker, so it counts until it is a minute late for its second
	// lap. A lap gets longer when messages join the circle, because each of them pauses for up to a second.
	pauses := time.Duration(len(l.laps)) * time.Second
	maps.DeleteFunc(l.laps, func(_ lapKey, last lap) bool {
		return time.Since(last.ended) >= time.Minute+2*max(last.took, pauses)
	})

	circles := map[string]Circle{}
	for key, last := range l.laps {
		circle := circles[key.workflow]
		if circle.Count == 0 || key.id < circle.ID {
			circle = Circle{Workflow: key.workflow, Count: circle.Count, ID: key.id, Topic: last.topic}
		}
		circle.Count++
		circles[key.workflow] = circle
	}
	return slices.SortedFunc(maps.Values(circles), func(a, b Circle) int { return cmp.Compare(a.Workflow, b.Workflow) })
}
