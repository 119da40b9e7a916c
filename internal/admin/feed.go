package admin

import (
	"context"
	"sync"
)

// Feed sends each published event to all subscribers. A Node can use it to implement Subscribe. It is
// safe for concurrent use, and Publish never blocks.
type Feed struct {
	buffer int

	mu   sync.Mutex // guards last and subs
	last Event
	subs map[chan Event]struct{}
}

// NewFeed returns a Feed that buffers the given number of events per subscriber. If a buffer overflows, that
// subscriber's channel is closed.
//
// Each subscription starts with a "state" event, which is derived from the last published event. Until one is
// published, it is derived from the Event passed here.
func NewFeed(first Event, buffer int) *Feed {
	return &Feed{buffer: max(buffer, 1), last: first, subs: map[chan Event]struct{}{}}
}

// Publish sends e to all subscribers. Subscribers receive the events in the order in which Publish is
// called.
func (f *Feed) Publish(e Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last = e
	for ch := range f.subs {
		select {
		case ch <- e:
		default:
			delete(f.subs, ch)
			close(ch)
		}
	}
}

// Subscribe returns a channel with the events. The first event contains the current state. The channel is
// closed when ctx ends or the reader is too slow.
func (f *Feed) Subscribe(ctx context.Context) <-chan Event { return f.SubscribeIn(ctx, "") }

// SubscribeIn is like Subscribe, but lets a slave report a more specific state, such as [StateDrained], in
// the first event. If the state argument is empty, a slave reports [StateSlave].
func (f *Feed) SubscribeIn(ctx context.Context, state string) <-chan Event {
	ch := make(chan Event, f.buffer+1)
	f.mu.Lock()
	now := f.last
	now.Type = EventState
	now.Peer = ""
	now.Detail = ""
	if state != "" && now.State == StateSlave {
		now.State = state
	}
	ch <- now
	f.subs[ch] = struct{}{}
	f.mu.Unlock()
	context.AfterFunc(ctx, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if _, ok := f.subs[ch]; ok {
			delete(f.subs, ch)
			close(ch)
		}
	})
	return ch
}

// Types of events. More may be added, so readers have to ignore unknown types.
const (
	EventState           = "state"            // the present state; the first event of each stream
	EventPromoted        = "promoted"         // this instance became master
	EventDemoted         = "demoted"          // this instance is no longer master
	EventMaster          = "master"           // this instance follows another master, or has lost its master
	EventPeerJoined      = "peer.joined"      // another instance sent its first heartbeat, or the first one after a silence
	EventPeerLeft        = "peer.left"        // another instance announced that it leaves, or was silent for too long
	EventConflict        = "conflict"         // heartbeats of two masters arrived
	EventIsolated        = "isolated"         // no heartbeats of other instances arrive any more
	EventSettingsDiffer  = "settings.differ"  // a peer runs with other settings
	EventClone           = "clone"            // two running instances have the same identity
	EventFault           = "fault"            // this instance may neither vote nor become master
	EventPosition        = "position"         // this slave has a new position (protocol version 3.3)
	EventOrder           = "order"            // the order of promotion changed (protocol version 3.3)
	EventPromoting       = "promoting"        // there is no master, so this instance becomes master (protocol version 3.3)
	EventWorkloadStarted = "workload.started" // the command runs
	EventWorkloadExited  = "workload.exited"  // the command has ended
	EventCut             = "cut"              // the stream ends, because the reader was too slow or the instance is stopping
)

// Event is something that happened. Role, State, Epoch and Master describe the instance after the event.
type Event struct {
	Time Time   `json:"time"`
	Type string `json:"type"`
	// Instance is the name of the instance that sends the event.
	Instance string `json:"instance,omitempty"`
	Role     string `json:"role"`
	State    string `json:"state"`
	Epoch    uint64 `json:"epoch"`
	// Master is the name of the current master, or empty if there is none.
	Master string `json:"master"`
	// Peer is the name of the other instance that the event is about, if any.
	Peer string `json:"peer,omitempty"`
	// Detail is an explanation for people.
	Detail string `json:"detail,omitempty"`
}
