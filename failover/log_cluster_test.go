package failover_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell/shelltest"
	"github.com/interlok-ha/interlok-ha/test/failovertest"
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
			c := failovertest.NewCluster(t, 1)
			c.Edit = func(cfg *failover.Config) {
				cfg.Election.Cluster = name
				cfg.Election.Quorum = 2
				cfg.Log = zerolog.New(&log)
			}

			alone := c.Run(0, &failovertest.Disk{})
			time.Sleep(time.Minute)
			alone.Stop()

			if got := log.lines.String(); !strings.Contains(got, want) {
				t.Errorf("log of %s lacks %q:\n%s", name, want, got)
			}
		})
	}
}

// Another cluster becomes the first after New has returned, so the advice names billing only if New has not looked.
func TestNewDoesNotReadTheInstalledSettings(t *testing.T) {
	settings := filepath.Join(shelltest.InstallFirst(t, "billing"), shell.SettingsFile)

	synctest.Test(t, func(t *testing.T) {
		var log journal
		alone := runBillingWithoutMajority(t, &log, nil)
		if err := os.WriteFile(settings, []byte("failover.cluster = orders"), 0o600); err != nil {
			t.Error(err)
		}

		time.Sleep(time.Minute)
		alone.Stop()

		if got, want := log.lines.String(), "promote --cluster billing --force"; !strings.Contains(got, want) {
			t.Errorf("log lacks %q:\n%s", want, got)
		}
	})
}

func TestAimReplacesTheInstalledSettings(t *testing.T) {
	shelltest.InstallFirst(t, "orders")

	synctest.Test(t, func(t *testing.T) {
		var log journal
		alone := runBillingWithoutMajority(t, &log, strings.NewReplacer("promote --force", "billing takeover").Replace)
		time.Sleep(time.Minute)
		alone.Stop()

		if got, want := log.lines.String(), "billing takeover"; !strings.Contains(got, want) {
			t.Errorf("log lacks %q:\n%s", want, got)
		}
	})
}

// runBillingWithoutMajority starts the only instance of the cluster billing, which needs two votes.
func runBillingWithoutMajority(t *testing.T, log *journal, aim func(string) string) *failovertest.Instance {
	c := failovertest.NewCluster(t, 1)
	c.Edit = func(cfg *failover.Config) {
		cfg.Election.Cluster = "billing"
		cfg.Election.Quorum = 2
		cfg.Log = zerolog.New(log)
		cfg.Aim = aim
	}
	return c.Run(0, &failovertest.Disk{})
}
