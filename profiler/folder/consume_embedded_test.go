package folder

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// This test is not in package adapter, because the modules that import it would get the cache into their go.sum.
func TestEmbeddedConsumerOpensOnlyDuringATerm(t *testing.T) {
	system.Bulky(t) // TestWhoMayConsume of package adapter checks the rule without a cluster.
	system.MostlyWaits(t)
	c := hatest.New(t, 2, ha.Config{Lease: 2 * time.Second}, nil)
	open := func(i *hatest.Instance) error {
		_, err := adapter.Open(t.Context(), "test", i.Profiler().Workflow("orders"))
		return err
	}
	wantRefusal := func(i *hatest.Instance) {
		t.Helper()
		if err := open(i); err == nil || !strings.Contains(err.Error(), "Config.Work") {
			t.Errorf("Open outside a term = %v, want the advice to use Config.Work", err)
		}
	}

	// In the second term, the slave is a former master.
	for range 2 {
		wantRefusal(c.Slaves()[0])
		if err := open(c.Master()); err != nil {
			t.Errorf("Open on the master = %v, want nil", err)
		}
		c.HandOver()
	}

	last := c.Master()
	last.Stop()
	wantRefusal(last)
}
