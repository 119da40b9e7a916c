//go:build linux

package netns

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

var measure = flag.Duration("measure", 0, "length of each measurement; 0 skips them, because they need a quiet machine")

// newClients returns 32 clients of an instance, each with a connection of its own.
func newClients(socket string) (clients []*adminclient.Client) {
	for range 32 {
		clients = append(clients, adminclient.New(socket))
	}
	return clients
}

// putStamps puts values of 1 kB through all clients, one in each interval, and returns the rate that it has reached.
// Each value begins with its time.
func putStamps(t *testing.T, clients []*adminclient.Client, interval, length time.Duration) (perSecond float64) {
	var count atomic.Int64
	var callers sync.WaitGroup
	began := time.Now()
	for _, client := range clients {
		callers.Go(func() {
			for time.Since(began) < length {
				n := count.Add(1)
				time.Sleep(time.Until(began.Add(time.Duration(n) * interval)))
				key, value := fmt.Sprint("k", n%10), fmt.Appendf(nil, "%-1000d", time.Now().UnixNano())
				if err := client.CachePut(t.Context(), admin.DefaultCache, key, value, false, soon); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
	return float64(count.Load()) / time.Since(began).Seconds()
}

func TestMeasureLagOfACutOffSlave(t *testing.T) {
	if *measure == 0 {
		t.Skip("needs -measure")
	}
	w, c := newNetwork(t, 3), lab.New(t, committing(2)...)
	for i := 1; i <= 3; i++ {
		w.start(c, i)
	}
	master := inSync(c)
	slave := c.Others(master)[0]
	client := adminclient.New(c.Socket(slave.Name))
	age := func() time.Duration { // without the entry, the result is decades
		item, _ := client.CacheGet(t.Context(), admin.DefaultCache, "k0", false)
		stamp, _ := strconv.ParseInt(strings.TrimSpace(item.Value), 10, 64)
		return time.Since(time.Unix(0, stamp)).Round(time.Millisecond)
	}
	w.cutLink(number(master), number(slave))
	cutAt, rate := time.Now(), make(chan float64, 1)
	writers := newClients(c.Socket(master.Name))
	go func() { rate <- putStamps(t, writers, time.Millisecond, *measure+5*time.Second) }()
	lab.Wait(t, "the first pull", soon, func() bool { return age() < time.Second })
	t.Logf("the first pull ends %v after the cut", time.Since(cutAt).Round(time.Millisecond))
	var lags []time.Duration
	for ; len(rate) == 0; time.Sleep(20 * time.Millisecond) {
		lags = append(lags, age())
	}
	slices.Sort(lags)
	t.Logf("at %.0f puts/s the median lag is %v, and the greatest %v", <-rate, lags[len(lags)/2], slices.Max(lags))
	if slices.Max(lags) >= 3*time.Second {
		t.Error("the slave was 3 s behind")
	}
}
