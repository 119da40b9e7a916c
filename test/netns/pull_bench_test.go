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

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

var measure = flag.Duration("measure", 0, "length of each measurement; 0 skips them, because they need a quiet machine")

// measured starts three instances of a program, and returns them when they are in sync.
func measured(t *testing.T, program string) (w *network, c *lab.Cluster, master *lab.Instance) {
	w, c = newNetwork(t, 3), lab.New(t, committing(2)...)
	for i := 1; i <= 3; i++ {
		w.startProgram(c, i, program)
	}
	return w, c, inSync(c)
}

// newClients returns 32 clients of an instance, each with a connection of its own.
func newClients(socket string) (clients []*admin.Client) {
	for range 32 {
		clients = append(clients, admin.NewClient(socket))
	}
	return clients
}

// putStamps puts values of 1 kB through all clients, one in each interval, and returns the rate that it has reached.
// Each value begins with its time.
func putStamps(t *testing.T, clients []*admin.Client, interval, length time.Duration) (perSecond float64) {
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
	w, c, master := measured(t, lab.Binary())
	slave := c.Others(master)[0]
	client := admin.NewClient(c.Socket(slave.Name))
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

// TestMeasureHealthyCluster compares this build with 0.6.0. The speed of a shared machine drifts by more than the
// difference that matters. So both clusters run at once, take short turns, and are compared pair by pair.
func TestMeasureHealthyCluster(t *testing.T) {
	if *measure == 0 {
		t.Skip("needs -measure")
	}
	old, this := newContestant(t, release060(t)), newContestant(t, lab.Binary())
	var ratios []float64
	order := []*contestant{old, this}
	for began := time.Now(); time.Since(began) < *measure; slices.Reverse(order) {
		for _, c := range order {
			c.lastRate = putStamps(t, c.clients, 0, time.Second)
			c.sumOfRates += c.lastRate
		}
		ratios = append(ratios, this.lastRate/old.lastRate)
	}
	slices.Sort(ratios)
	n := len(ratios)
	t.Logf("this build has %.3f of the rate of 0.6.0; %d pairs of turns have the quartiles %.2f, %.2f and %.2f",
		this.sumOfRates/old.sumOfRates, n, ratios[n/4], ratios[n/2], ratios[n*3/4])

	oldBefore, thisBefore := old.network.packetsSent(), this.network.packetsSent()
	time.Sleep(*measure)
	t.Logf("idle for %v, 0.6.0 sends %.0f packets, and this build %.0f",
		*measure, old.network.packetsSent()-oldBefore, this.network.packetsSent()-thisBefore)
}

// contestant is a healthy cluster in a network of its own.
type contestant struct {
	network              *network
	clients              []*admin.Client // They are connected to the master.
	lastRate, sumOfRates float64         // Both count puts in a second.
}

func newContestant(t *testing.T, program string) *contestant {
	w, c, master := measured(t, program)
	return &contestant{network: w, clients: newClients(c.Socket(master.Name))}
}

// packetsSent returns how many packets all nodes have sent.
func (w *network) packetsSent() (sum float64) {
	for i := 1; i <= w.n; i++ {
		text := lab.Do(w.t, "", "ip", "netns", "exec", w.space(i), "cat", "/sys/class/net/eth0/statistics/tx_packets")
		n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		if err != nil {
			w.t.Fatal(err)
		}
		sum += n
	}
	return sum
}
