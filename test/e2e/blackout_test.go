//go:build linux

package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestBlackout ends all instances at once, under load, and starts them again in any
// order. After SIGKILL the new master has what was in flight a second before, and
// nothing that was done by then; after an orderly stop it has all.
func TestBlackout(t *testing.T) {
	const most = 3 * time.Second // how late a copy may be: a second, and what a busy machine adds
	c := lab.New(t, append(lab.Fast, "failover.cache.max.in.flight=1000000")...)
	all := []*lab.Instance{c.Start("a"), c.Start("b"), c.Start("c")}
	begun, done := map[string]time.Time{}, map[string]time.Time{}
	for round := range count(3, 20) {
		orderly := round%3 == 2
		client := adminclient.New(c.Socket(c.Settled(time.Minute, all...).Name))
		put := func(key string, inFlight bool, at map[string]time.Time) {
			if err := client.CachePut(t.Context(), admin.DefaultCache, key, []byte("x"), inFlight, time.Minute); err != nil {
				t.Fatal(err)
			}
			at[key] = time.Now()
		}
		for n, end := 0, time.Now().Add(most+time.Second); time.Now().Before(end); n++ {
			key := fmt.Sprintf("r%d-%d", round, n)
			put(key, true, begun)
			if rand.IntN(10) > 0 {
				put(key, false, done)
			}
		}
		stop, late, signal := time.Now(), most, syscall.SIGKILL
		if orderly {
			late, signal = 0, syscall.SIGTERM
		}
		for _, i := range all {
			_ = syscall.Kill(i.PID, signal)
		}
		for _, i := range all {
			i.Exit(time.Minute)
		}
		for _, i := range all {
			if !orderly { // as after a power cut
				tear(t, filepath.Join(c.StateDir(i.Name), "cache.copy"))
			}
		}
		rand.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
		for n, i := range all {
			all[n] = c.Start(i.Name)
		}
		flying := keysInFlight(t, adminclient.New(c.Socket(c.Settled(time.Minute, all...).Name)))
		worst := time.Duration(0)
		for key, at := range begun {
			if _, over := done[key]; !over && !flying[key] {
				worst = max(worst, stop.Sub(at))
				if stop.Sub(at) > late {
					t.Errorf("round %d: %s was in flight for %v when all ended, and is not known", round, key, stop.Sub(at))
				}
				delete(begun, key)
			}
		}
		for key, at := range done {
			if flying[key] {
				worst = max(worst, stop.Sub(at))
				if stop.Sub(at) > late {
					t.Errorf("round %d: %s was done %v before all ended, and is in flight", round, key, stop.Sub(at))
				}
				delete(done, key)
			}
		}
		t.Logf("round %d, orderly %v: %d in flight, the copy was %v late", round, orderly, len(flying), worst)
	}
}

// tear cuts some bytes off a file, and has it end in zeros.
func tear(t *testing.T, name string) {
	t.Helper()
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Truncate(name, info.Size()-rand.Int64N(20)), os.Truncate(name, info.Size()+4096)); err != nil {
		t.Fatal(err)
	}
}

func keysInFlight(t *testing.T, client *adminclient.Client) map[string]bool {
	t.Helper()
	all := map[string]bool{}
	for page, err := range adminclient.Pages(admin.CacheQuery{}, func(q admin.CacheQuery) (admin.CachePage, error) {
		return apitest.InFlight(t.Context(), client, q)
	}) {
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Entries {
			key, err := e.RawKey()
			if err != nil {
				t.Fatal(err)
			}
			all[key] = true
		}
	}
	return all
}
