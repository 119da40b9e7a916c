package natshook

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func TestLossIsWhatTheStreamShows(t *testing.T) {
	type config = jetstream.StreamConfig
	own, shared := config{Subjects: []string{"orders.*"}}, config{Subjects: []string{"orders.*", "refunds"}}
	mirror := config{Mirror: &jetstream.StreamSource{FilterSubject: "orders.eu"}}
	interest := config{Subjects: own.Subjects, Retention: jetstream.InterestPolicy}
	skipped, awaited := gap{first: 3, last: 6}, gap{first: 3, last: noEnd, hadBacklog: true}
	deleted := gap{first: 3, last: noEnd, predecessor: time.Now()}
	for name, c := range map[string]struct {
		gap
		config
		start uint64
		holes int
		want  string
	}{
		"expired":                   {skipped, own, 9, 0, "3 to 6"},
		"removed from the middle":   {skipped, own, 1, 4, "3 to 6"},
		"still in the stream":       {skipped, own, 3, 0, ""},
		"of another subject":        {skipped, shared, 9, 0, ""},
		"left out by a mirror":      {skipped, mirror, 9, 4, ""},
		"expired behind a filter":   {awaited, shared, 5, 0, "3 to 4"},
		"expired in a mirror":       {awaited, mirror, 5, 4, "3 to 4"},
		"a miscounted backlog":      {awaited, shared, 3, 0, ""},
		"without interest":          {deleted, interest, 10, 0, "3 to 9"},
		"behind another's backlog":  {deleted, interest, 1, 7, "3 to 9"},
		"kept for another consumer": {deleted, interest, 3, 0, ""},
		"kept by the limits":        {deleted, own, 1, 0, ""},
	} {
		state := jetstream.StreamState{FirstSeq: c.start, LastSeq: 9, NumDeleted: c.holes}
		stream, got := &jetstream.StreamInfo{Config: c.config, State: state}, ""
		if lost, text := c.loss(stream, filter{"orders.>"}.coversStream(&c.config)); text != "" {
			got = fmt.Sprint(lost.first, " to ", lost.last)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestBacklogThatShrinksBetweenChecksIsAGap(t *testing.T) {
	type info = jetstream.ConsumerInfo
	at := jetstream.SequenceInfo{Consumer: 1, Stream: 4}
	old := &info{Delivered: at, NumPending: 2}
	for name, c := range map[string]struct {
		now  info
		want []gap
	}{
		"it has vanished":            {info{Delivered: at}, []gap{{first: 5, last: noEnd, hadBacklog: true}}},
		"it still waits":             {*old, nil},
		"another client has read it": {info{Delivered: jetstream.SequenceInfo{Consumer: 3, Stream: 6}}, nil},
		"the filter was edited":      {info{Delivered: at, Config: jetstream.ConsumerConfig{FilterSubject: "a"}}, nil},
		"there is no leader":         {info{Delivered: at, Cluster: &jetstream.ClusterInfo{}}, nil},
	} {
		var p progress
		p.noteCheck(nil, old)
		if p.noteCheck(old, &c.now); !slices.Equal(p.gaps, c.want) {
			t.Errorf("%s: got %v, want %v", name, p.gaps, c.want)
		}
	}
}

func TestExpectedGapsDoNotPileUp(t *testing.T) {
	for expectsGaps, want := range map[bool]int{false: 5, true: 1} {
		p := progress{expectsGaps: expectsGaps}
		var at jetstream.SequencePair
		for _, backlog := range []uint64{9, 8, 7, 6, 5, 0} {
			at.Consumer, at.Stream = at.Consumer+1, at.Stream+10
			p.noteDelivery(&jetstream.MsgMetadata{Sequence: at, NumDelivered: 1, NumPending: backlog})
		}
		if len(p.gaps) != want || !p.gaps[want-1].hadBacklog {
			t.Errorf("got %v, want %d gaps, and a lost backlog in the last", p.gaps, want)
		}
	}
}
