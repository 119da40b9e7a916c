package main

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
)

func TestJobsDoNotOverlap(t *testing.T) {
	var running atomic.Int32
	begun := make(chan struct{})
	job := func(ctx context.Context) error {
		defer running.Add(-1)
		if running.Add(1) > 1 {
			t.Error("two jobs run at once")
		}
		select {
		case begun <- struct{}{}:
		default:
		}
		select {
		case <-time.After(300 * time.Millisecond):
		case <-ctx.Done():
		}
		return nil
	}
	c := hatest.New(t, 3, ha.Config{Lease: 2 * time.Second}, func(i *hatest.Instance) {
		go func() { _ = schedule(i.Cluster, gocron.DurationJob(10*time.Millisecond), job) }()
	})
	for range 3 {
		<-begun
		c.HandOver()
	}
}
