package notices

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file counts the messages that have failed for good, and that keep coming back from a poison topic.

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

// noteLap keeps the latest lap of a message. The caller holds b.mu.
func (b *Board) noteLap(n *call.Circling) {
	key := lapKey{n.Workflow, n.Message}
	delete(b.laps, key)
	if len(b.laps) >= maxCircling {
		return
	}

	if b.laps == nil {
		b.laps = map[lapKey]lap{}
	}
	b.laps[key] = lap{topic: record.Cut(n.Topic, record.MaxName), ended: time.Now(), took: n.Lap}
}

// Circles returns the workflows that have circling messages, sorted by name.
func (b *Board) Circles() []Circle {
	b.mu.Lock()
	defer b.mu.Unlock()

	// Nobody reports a message that was removed from the broker, so it counts until it is a minute late for its second
	// lap. A lap gets longer when messages join the circle, because each of them pauses for up to a second.
	pauses := time.Duration(len(b.laps)) * time.Second
	maps.DeleteFunc(b.laps, func(_ lapKey, last lap) bool {
		return time.Since(last.ended) >= time.Minute+2*max(last.took, pauses)
	})

	circles := map[string]Circle{}
	for key, last := range b.laps {
		circle := circles[key.workflow]
		if circle.Count == 0 || key.id < circle.ID {
			circle = Circle{Workflow: key.workflow, Count: circle.Count, ID: key.id, Topic: last.topic}
		}
		circle.Count++
		circles[key.workflow] = circle
	}
	return slices.SortedFunc(maps.Values(circles), func(a, b Circle) int { return cmp.Compare(a.Workflow, b.Workflow) })
}
