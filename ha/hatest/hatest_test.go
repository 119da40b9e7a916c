package hatest_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// steady has a lease with which the master stays on a busy machine too.
var steady = ha.Config{Lease: 2500 * time.Millisecond}

// put writes on whichever instance is master, because on a busy machine that can change at any time.
func put(t *testing.T, c *hatest.Cluster, key string) {
	t.Helper()
	err := ha.ErrNotMaster
	for errors.Is(err, ha.ErrNotMaster) {
		err = c.Master().Put(t.Context(), key, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestEntriesOutliveTheirMaster(t *testing.T) {
	system.Test(t)
	t.Setenv("INTERLOK_HA_FAILOVER_INTERFACE", "none") // the environment does not count
	starts := 0
	c := hatest.New(t, 3, steady, func(*hatest.Instance) { starts++ })
	for key, end := range map[string]func(*hatest.Instance){
		"crash": (*hatest.Instance).Crash,
		"stop":  (*hatest.Instance).Stop,
	} {
		put(t, c, key)
		old := c.Master()
		end(old)
		if _, ok := c.Master().Get(t.Context(), key); !ok || old.Master() || len(c.Instances()) != 2 {
			t.Errorf("after the %s of %s the entry is found: %v", key, old.Name, ok)
		}
		if _, ok := c.Start(old.Name).Get(t.Context(), key); !ok {
			t.Errorf("%s has returned without the entry", old.Name)
		}
	}
	if starts != 5 {
		t.Errorf("setUp was called %d times, want 5", starts)
	}
	if _, ok := hatest.New(t, 1, ha.Config{}, nil).Master().Get(t.Context(), "stop"); ok {
		t.Error("another cluster has the entry")
	}
}

func TestCrashEndsJobs(t *testing.T) {
	system.Test(t)
	a := hatest.New(t, 1, steady, nil).Master()
	err := a.Do(t.Context(), func(ctx context.Context) error {
		go a.Crash()
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, ha.ErrNotMaster) {
		t.Errorf("the job ended with %v", err)
	}
}

// A test may pass the program's own Config, which names the real state directory and the real network.
func TestOwnConfigStaysInsideTheTest(t *testing.T) {
	system.Test(t)
	dir := t.TempDir()
	c := hatest.New(t, 1, ha.Config{Set: []string{
		"failover.state.dir=" + dir, "failover.interface = none", "failover.key.file=/no/such/key",
		"failover.cluster=orders", "failover.name=orders-1",
	}}, nil)
	put(t, c, "k")
	if files, err := os.ReadDir(dir); len(files) > 0 || err != nil {
		t.Errorf("the program's state directory has %v; %v", files, err)
	}
}
