package franz

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/delivery/deliverytest"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestTimestampIsStoredBesideTheDefaultID(t *testing.T) {
	key := func(r *kgo.Record) string { return string(r.Key) }
	for _, tt := range []struct {
		name      string
		id        func(*kgo.Record) string
		timestamp time.Time
		wantID    string
		wantStamp string
	}{
		{"by default", nil, time.UnixMilli(1700000000123), "in/0/7", "1700000000123"},
		{"with ID", ID, time.UnixMilli(1700000000123), "in/0/7", "1700000000123"},
		{"without a timestamp", nil, time.UnixMilli(-1), "in/0/7", ""},
		{"with the program's id", key, time.UnixMilli(1700000000123), "o-17", ""},
	} {
		p, plugin := deliverytest.Listen(t, func() error {
			t.Error("a record has waited for a commit")
			return nil
		})
		handle := Workflow(p.Workflow("orders", profiler.Once()), tt.id, func(context.Context, *kgo.Record) error {
			return nil
		})
		err := handle(t.Context(), &kgo.Record{Topic: "in", Offset: 7, Key: []byte("o-17"), Timestamp: tt.timestamp})
		want := delivery.Source{Repeats: true, Stamp: tt.wantStamp, Awaits: true, OnlyFenced: true}
		if got := plugin.Declared(tt.wantID); err != nil || got != want {
			t.Errorf("%s: declared %+v, and got %v", tt.name, got, err)
		}
	}
}
