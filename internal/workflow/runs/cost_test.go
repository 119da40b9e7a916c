package runs

import (
	"context"
	"net/netip"
	"strconv"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// BenchmarkRun measures what the engine spends on a run of three steps, without slaves or a disk.
func BenchmarkRun(b *testing.B) {
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	c, err := cache.Open(cache.Config{Cluster: "bench", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	must(err)
	defer func() { _ = c.Close() }()
	must(c.Promote(cache.Reign{Epoch: 1, Instance: c.Instance()}))
	e := newOn(c, Config{Master: func() bool { return true }, Other: func() string { return "" }})
	e.store.awaitCommit = func(context.Context, cache.Pos) error { return nil }
	e.Open()
	defer e.End()
	ctx, tasks := b.Context(), make(chan flowapi.Task, 1)
	go func() {
		_ = e.Work(ctx, flowapi.Work{Workflows: []flowapi.Workflow{{Name: "w"}}}, func(t flowapi.Task) error {
			tasks <- t
			return nil
		})
	}()
	<-tasks
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		must(e.Start(ctx, named(strconv.Itoa(i))))
		task := <-tasks
		report := func(op, step string) {
			_, err := e.Report(ctx, flowapi.Report{Attempt: task.Attempt, Op: op, Step: step, Result: []byte("1")})
			must(err)
		}
		for _, step := range []string{"charge#1", "ship#1", "mail#1"} {
			report(flowapi.OpBegin, step)
			report(flowapi.OpComplete, step)
		}
		report(flowapi.OpComplete, "")
	}
}
