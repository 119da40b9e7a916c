package natshook

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func TestOnlyTheLatestDeliveryStaysParked(t *testing.T) {
	first := &jetstream.MsgMetadata{Sequence: jetstream.SequencePair{Stream: 7, Consumer: 1}}
	second := &jetstream.MsgMetadata{Sequence: jetstream.SequencePair{Stream: 7, Consumer: 2}}
	info := &jetstream.ConsumerInfo{Created: time.Unix(1, 0)}

	var p parking
	p.noteConsumer(info)
	p.add(first)
	if n := p.add(second); n != 1 || p.has(first) {
		t.Errorf("%d are parked, with the first delivery: %t; want only the second", n, p.has(first))
	}

	p.remove(first)
	p.noteConsumer(info)
	if !p.has(second) {
		t.Error("the second delivery is gone, want it to stay parked")
	}

	p.noteConsumer(&jetstream.ConsumerInfo{Created: time.Unix(2, 0)})
	if p.has(second) {
		t.Error("the delivery of a deleted consumer is parked, want it to be forgotten")
	}
}
