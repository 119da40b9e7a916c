package watermill

import (
	"errors"
	"maps"
	"testing"

	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
)

// A requeued message keeps the metadata of its poisoning, and may fail again with the same text.
func TestEachPoisoningIsNoticed(t *testing.T) {
	poison, err := middleware.PoisonQueue(make(shelf, 2), "poison")
	if err != nil {
		t.Fatal(err)
	}
	handle := poison(func(*message.Message) ([]*message.Message, error) { return nil, errors.New("disk full") })

	msg := message.NewMessage("1", nil)
	for delivery := range 2 {
		poisoned := watchPoison(msg)
		_, _ = handle(msg)
		if err := poisoned(); err == nil || err.Error() != "poisoned: disk full" {
			t.Errorf("delivery %d: error = %v, want poisoned: disk full", delivery, err)
		}
	}
}

func TestMetadataOfAnEarlierPoisoningIsKept(t *testing.T) {
	const sameHandler = "" // Outside of a router, a handler has no name.
	for _, poisoner := range []string{sameHandler, "another handler"} {
		msg := message.NewMessage("1", nil)
		msg.Metadata.Set(middleware.ReasonForPoisonedKey, "disk full")
		msg.Metadata.Set(middleware.PoisonedHandlerKey, poisoner)
		want := maps.Clone(msg.Metadata)

		poisoned := watchPoison(msg)
		if poisoner != sameHandler && !maps.Equal(msg.Metadata, want) {
			t.Errorf("metadata for the reader of a poison queue = %v, want %v", msg.Metadata, want)
		}
		if err := poisoned(); err != nil || !maps.Equal(msg.Metadata, want) {
			t.Errorf("error = %v, metadata = %v; want no error and %v", err, msg.Metadata, want)
		}
	}
}
