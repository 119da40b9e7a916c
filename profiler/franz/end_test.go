package franz

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// endListener is a plugin that signals the completion of a workflow.
type endListener struct {
	profilertest.Ear
	completed chan struct{}
}

func (l *endListener) Observe(batch []profiler.Event) {
	for _, e := range batch {
		if e.Step.Kind() == profiler.Workflow && e.Phase == profiler.Completed {
			close(l.completed)
		}
	}
}

// The program commits the offset as soon as the wrapper returns. If the master dies while the end still waits for a
// batch, the publish stays in doubt, because Kafka never delivers the record again.
func TestEndOfAFencedRecordWaitsForNoBatch(t *testing.T) {
	l := &endListener{completed: make(chan struct{})}
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{l}, Flush: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(t.Context()) })
	t.Cleanup(running.Wait)
	profilertest.Ends(t, p, &l.Ear) // waits until Run has begun
	handle := Workflow(p.Workflow("orders"), nil, func(ctx context.Context, _ *kgo.Record) error {
		return p.Producer("ship", profiler.Fence()).Do(ctx, "", func(context.Context) error { return nil })
	})
	if err := handle(t.Context(), &kgo.Record{Topic: "in"}); err != nil {
		t.Fatal(err)
	}
	select {
	case <-l.completed:
	case <-time.After(10 * time.Second):
		t.Error("the end has not reached the plugins")
	}
}
