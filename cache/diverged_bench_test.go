package cache

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"sync"
	"testing"
	"time"
)

// BenchmarkHealSplit measures how long a master takes to adopt the entries of the other side of a split. Meanwhile a
// client makes synchronous puts, of which the benchmark reports the number and the slowest.
func BenchmarkHealSplit(b *testing.B) {
	for _, entries := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint("entries=", entries), func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				healSplit(b, entries)
			}
		})
	}
}

// startMasterAlone runs a cache on loopback as the master of an epoch, until ctx ends.
func startMasterAlone(ctx context.Context, b *testing.B, running *sync.WaitGroup, epoch uint64) (*Cache, *Named) {
	c, err := Open(Config{
		Cluster:  "bench",
		Name:     fmt.Sprint("master-", epoch),
		Bind:     netip.MustParseAddrPort("127.0.0.1:0"),
		Caches:   []Spec{{Name: DefaultName, Eternal: true, Synchronous: true}},
		MaxBytes: 1 << 30,
	})
	if err != nil {
		b.Fatal(err)
	}
	running.Go(func() { _ = c.Run(ctx) })

	if err := c.Promote(Reign{Epoch: epoch, Instance: c.Instance()}); err != nil {
		b.Fatal(err)
	}
	named, err := c.Named(DefaultName)
	if err != nil {
		b.Fatal(err)
	}
	return c, named
}

func healSplit(b *testing.B, entries int) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()

	deposed, theirs := startMasterAlone(ctx, b, &running, 1)
	master, ours := startMasterAlone(ctx, b, &running, 2)

	value := make([]byte, 100)
	for n := range entries {
		if _, err := theirs.Write(ctx, strconv.Itoa(n), value, asFinished); err != nil {
			b.Fatal(err)
		}
	}

	b.StartTimer()
	deposed.Follow(Reign{Epoch: 2, Instance: master.Instance()}, master.Addr())

	var puts int
	var slowest time.Duration
	for pace := time.Tick(time.Millisecond); ours.Len() <= entries; <-pace {
		began := time.Now()
		if err := ours.Put(ctx, "delivery", value); err != nil {
			b.Fatal(err)
		}
		slowest = max(slowest, time.Since(began))
		puts++
	}
	b.StopTimer()

	b.ReportMetric(float64(puts), "puts")
	b.ReportMetric(float64(slowest.Milliseconds()), "ms-slowest-put")
}
