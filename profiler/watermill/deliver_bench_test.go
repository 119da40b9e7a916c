package watermill

import (
	"context"
	"strconv"
	"testing"

	"github.com/ThreeDotsLabs/watermill/message"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// BenchmarkDeliver delivers messages of 1 KiB, each with a new UUID and one effect. There is no router, and the cluster
// is in memory.
func BenchmarkDeliver(b *testing.B) {
	p, _ := profilertest.New(b)
	once := Deliver(p.Workflow("orders"), Options{Publisher: make(shelf), PoisonTopic: "poison"})
	charge := func(context.Context, string) (int, error) { return 1, nil }
	handle := once(func(m *message.Message) ([]*message.Message, error) {
		_, err := profiler.Effect(m.Context(), "charge", "", charge)
		return nil, err
	})

	payload := make([]byte, 1<<10)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if _, err := handle(message.NewMessage(strconv.Itoa(i), payload)); err != nil {
			b.Fatal(err)
		}
	}
}
