package failover_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/internal/shell/shelltest"
)

// A forced promotion without the name of the second cluster would move the service of the first.
func TestTheLogOfASecondClusterNamesItInAForcedPromotion(t *testing.T) {
	shelltest.InstallFirst(t, "orders")

	for name, want := range map[string]string{
		"orders":  "promote --force",
		"billing": "promote --cluster billing --force",
	} {
		synctest.Test(t, func(t *testing.T) {
			var log journal
			c := newCluster(t, 1)
			c.edit = func(cfg *failover.Config) {
				cfg.Election.Cluster = name
				cfg.Election.Quorum = 2
				cfg.Log = zerolog.New(&log)
			}

			alone := c.run(0, &disk{})
			time.Sleep(time.Minute)
			alone.stop()

			if got := log.lines.String(); !strings.Contains(got, want) {
				t.Errorf("log of %s lacks %q:\n%s", name, want, got)
			}
		})
	}
}
