package java

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// interlok is the absolute path of a folder with the jars of the real Interlok 5, or empty. CONTRIBUTING.md lists them.
var interlok = os.Getenv("INTERLOK")

const (
	bootTime = 3 * time.Minute
	// stopTime is how long the test allows for the adapter's stop. It is far more than any order needs, but less than
	// the stop's timeout of one minute, so a stop that runs into that timeout fails the test.
	stopTime = 55 * time.Second
	// quietTime is how long the test waits after the last activity, before it counts unfinished orders as left behind.
	quietTime = 8 * orderTime
)

// tableOfStops has the rows of the table in docs/reference/interlok.md. Each row says what may go wrong with orders
// when the adapter is killed. After a switchover or a stop by JMX, nothing may go wrong.
var tableOfStops = []struct {
	consumer, workflow string
	kill               string // These are the kinds of harm that a kill may do.
}{
	{"folder", "standard", "repeated"},
	{"folder", "pooling", "lost"},
	{"ftp", "standard", "stranded"},
	{"ftp", "pooling", "lost stranded"},
	{"jms", "standard", "repeated"},
	{"jms", "pooling", "lost repeated"},
	{"jdbc", "standard", "repeated"},
	{"jdbc", "pooling", "stranded"},
	{"jetty", "standard", "repeated"},
	{"jetty", "pooling", "repeated"},
}

// TestRealInterlok stops a real Interlok adapter under load in three ways: by a switchover, by JMX and by a kill. Each
// time a successor takes over, and the test counts the orders that reach the receiver. For each way, all selected rows
// of tableOfStops run side by side, as channels of one adapter. To select one way and one row, use for example -run
// TestRealInterlok/kill/jms/pooling.
func TestRealInterlok(t *testing.T) {
	if interlok == "" {
		t.Skip("a system test: INTERLOK=DIR runs it")
	}
	if err := exec.Command("javap", "-cp", interlok+"/*", "com.adaptris.core.Adapter").Run(); err != nil {
		t.Fatalf("INTERLOK=%s is not the absolute path of the jars that CONTRIBUTING.md lists: %v", interlok, err)
	}
	adapter(t, "") // Build the jar once, before the parallel subtests use it.

	for _, stop := range []string{"switchover", "jmx", "kill"} {
		t.Run(stop, func(t *testing.T) {
			t.Parallel()
			testColumn(t, stop)
		})
	}
}

func testColumn(t *testing.T, stop string) {
	var feeds []*feed
	var left []admin.CacheEntry
	var moved bool
	for _, row := range tableOfStops {
		t.Run(row.consumer+"/"+row.workflow, func(t *testing.T) {
			f := &feed{Consumer: row.consumer, Workflow: row.workflow}
			feeds = append(feeds, f)
			t.Parallel() // The subtest pauses here until testColumn has returned.

			if !moved {
				t.Fatal("the adapter has not moved")
			}
			if stop == "kill" {
				checkKill(t, f, left, row.kill)
			} else {
				checkPlannedStop(t, f, left)
			}
		})
	}

	if len(feeds) > 0 {
		left = moveAdapter(t, newShop(t, feeds), stop)
		moved = true
	}
}

// moveAdapter stops a busy adapter, and lets its successor finish. It returns the messages that stay in flight.
func moveAdapter(t *testing.T, s *shop, stop string) []admin.CacheEntry {
	c := lab.New(t, "failover.workload.standby=warm", "failover.delay=200", "failover.retries=30")
	jmx := "service:jmx:jmxmp://" + system.FreeAddr(t)
	a := c.Start("a", s.install(jmx)...)
	a.WaitState(admin.StateMaster, bootTime)
	b := c.Start("b", s.install("service:jmx:jmxmp://"+system.FreeAddr(t))...)
	b.WaitStatus("its adapter is loaded and waits", bootTime, func(s admin.Status) bool {
		return s.Workload != nil && s.Workload.State == "standby"
	})

	underLoad := func(what string, ok func() bool) {
		lab.Wait(t, what, bootTime, func() bool {
			if a.Count("interlok-ha: the adapter has failed to start") > 0 {
				t.Fatal("the adapter has failed to start")
			}
			for _, f := range s.Feeds {
				f.refill()
			}
			return ok()
		})
	}
	underLoad("each workflow has finished some orders", func() bool {
		return !slices.ContainsFunc(s.Feeds, func(f *feed) bool { return len(f.orders)-len(f.unfinished()) < 3 })
	})

	switch stop {
	case "switchover":
		s.start(exec.Command(lab.Binary(), "switchover", "--no-wait", "--socket", c.Socket("a")))
	case "jmx":
		s.start(exec.Command("java", "-cp", interlok+"/*", "testdata/StopByJmx.java", jmx))
	case "kill":
		s.holds.Store(true)
		underLoad("each thread of each workflow is within an order", func() bool {
			return !slices.ContainsFunc(s.Feeds, func(f *feed) bool { return s.held(f) < f.threads() })
		})
		a.KillHard()
		s.holds.Store(false)
	}

	began := time.Now()
	underLoad("the slave has taken over", func() bool {
		// The JMX client needs a while to start, and that time must not count as part of the stop. So measure from the
		// last moment at which the service still works on the instance "a".
		if status, err := a.Status(); err == nil && works(status) {
			began = time.Now()
		}
		status, err := b.Status()
		return err == nil && status.Instance.State == admin.StateMaster
	})
	took := time.Since(began).Round(time.Second)
	t.Log("the slave was master after", took)
	if took > stopTime {
		t.Errorf("the stop took %v, want at most %v", took, stopTime)
	}

	for _, f := range s.Feeds {
		f.send()
	}
	lab.Wait(t, "the successor has finished what it can", bootTime, func() bool {
		waits := func(f *feed) bool { return slices.Contains(f.unfinished(), f.orders[len(f.orders)-1]) }
		return !slices.ContainsFunc(s.Feeds, waits) && s.idleFor() > quietTime
	})

	// Ignore recent entries. Each poll of a database table is a message that is in flight for a moment, even if the
	// table has no orders.
	return slices.DeleteFunc(entries(t, c, "b", "in-flight"), func(e admin.CacheEntry) bool {
		return e.AgeMs < quietTime.Milliseconds()
	})
}

func works(s admin.Status) bool {
	return s.Workload != nil && s.Workload.Declared != nil && s.Workload.Declared.State == admin.DeclaredStarted
}

// listed returns how many of the given cache entries are messages of the feed f.
func listed(f *feed, all []admin.CacheEntry) (n int) {
	for _, e := range all {
		if strings.HasPrefix(e.Key, "orders@"+f.Name+"/") {
			n++
		}
	}
	return n
}

func checkPlannedStop(t *testing.T, f *feed, left []admin.CacheEntry) {
	got := f.harm()
	t.Logf("%d orders: %+v", len(f.orders), got)
	if got != (harm{}) {
		t.Errorf("harm = %+v, want none", got)
	}
	if n := listed(f, left); n > 0 {
		t.Errorf("%d messages stay in flight, want none", n)
	}
}

func checkKill(t *testing.T, f *feed, left []admin.CacheEntry, allowed string) {
	got := f.harm()
	t.Logf("%d orders: %+v, and %d stay in flight", len(f.orders), got, listed(f, left))
	if got == (harm{}) {
		t.Errorf("the kill has done no harm, want %q", allowed)
	}
	for kind, n := range map[string]int{"lost": got.lost, "stranded": got.stranded, "repeated": got.repeated} {
		if n > 0 && !strings.Contains(allowed, kind) {
			t.Errorf("%d orders are %s, want only %q", n, kind, allowed)
		}
	}

	// An unfinished order that has reached the receiver must be listed as in flight, because the publish fence records
	// the order in the cache before the adapter calls the receiver.
	var halfDone int
	for _, order := range f.unfinished() {
		begun, _ := f.shop.counts(order)
		halfDone += min(begun, 1)
	}
	if n := listed(f, left); n < halfDone {
		t.Errorf("%d messages stay in flight, want the %d that have begun and are unfinished", n, halfDone)
	}

	// The jar recognises these messages without interlok.ha.id, so their second delivery ends them.
	isRecognised := f.Workflow == "standard" && (f.Consumer == "folder" || f.Consumer == "jms")
	if n := listed(f, left); isRecognised && n > 0 {
		t.Errorf("%d messages stay in flight, want none", n)
	}
}
