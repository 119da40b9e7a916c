package franz

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/internal/delivery/deliverytest"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// The program commits the offset when the wrapper returns nil. Kafka then never delivers the record again, so a publish
// whose end was lost would stay in doubt.
func TestOnlyAFencedRecordWaitsForTheCommit(t *testing.T) {
	p, _ := deliverytest.Listen(t, func() error { return deliverytest.ErrDeposed })
	for want, ship := range map[error]*profiler.Step{
		nil:                     p.Producer("ship"),
		deliverytest.ErrDeposed: p.Producer("ship", profiler.Fence()),
	} {
		handle := Workflow(p.Workflow("orders", profiler.Once()), nil, func(ctx context.Context, _ *kgo.Record) error {
			return ship.Do(ctx, "", func(context.Context) error { return nil })
		})
		if err := handle(t.Context(), &kgo.Record{Topic: "in"}); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
