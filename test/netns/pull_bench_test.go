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

// putStamps puts values of 1 kB from 32 callers, one in each interval, and returns the rate that it has reached. Each
// value begins with its time.
func putStamps(t *testing.T, socket string, interval, length time.Duration) (perSecond float64) {
	var count atomic.Int64
	var callers sync.WaitGroup
	began := time.Now()
	for range 32 {
		client := admin.NewClient(socket)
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
	go func() { rate <- putStamps(t, c.Socket(master.Name), time.Millisecond, *measure+5*time.Second) }()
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

// TestMeasureHealthyCluster compares this build with 0.6.0, in turns.
func TestMeasureHealthyCluster(t *testing.T) {
	if *measure == 0 {
		t.Skip("needs -measure")
	}
	programs := map[string]string{"0.6.0": release060(t), "this": lab.Binary()}
	for _, name := range slices.Repeat([]string{"0.6.0", "this"}, 3) {
		t.Run(name, func(t *testing.T) {
			w, c, master := measured(t, programs[name])
			rate := putStamps(t, c.Socket(master.Name), 0, *measure)
			before, began := w.packetsSent(), time.Now()
			time.Sleep(*measure)
			t.Logf("%.0f puts/s; idle, %.1f packets/s", rate, (w.packetsSent()-before)/time.Since(began).Seconds())
		})
	}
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
