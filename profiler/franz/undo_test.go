package franz

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func TestRecordIsNotPassedOverWhileItOwesAnUndo(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	k.produce(0, "refused", "last")
	p, _ := profilertest.New(t)
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	var got []string
	errRefused := profiler.Permanent(errors.New("refused"))
	handle := func(ctx context.Context, r *kgo.Record) error {
		if got = append(got, string(r.Value)); string(r.Value) == "last" {
			stop()
			return nil
		}
		return errors.Join(errRefused, profiler.Undo(ctx, "refund", "", func(context.Context, string) error {
			if len(got) == 1 {
				return errRefused
			}
			return nil
		}))
	}
	orders, brokers := p.Workflow("orders", profiler.Graceful()), kgo.SeedBrokers(k.broker.ListenAddrs()...)
	if err := Consume(ctx, orders, Options{}, handle, inGroup(brokers)...); err != nil {
		t.Fatal(err)
	}
	same(t, got, "refused", "refused", "last")
}
