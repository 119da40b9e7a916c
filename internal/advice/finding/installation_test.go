package finding

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func TestASettingIsChangedWhereThatTakesEffect(t *testing.T) {
	lease := []string{"failover.delay=200", "failover.retries=5"}
	for want, c := range map[string]struct {
		sets, environ []string
		isLibrary     bool
	}{
		"failover.delay = 2s in /etc/shop":                          {},
		"failover.delay = 2s in the instance's start options":       {sets: lease},
		"failover.delay = 2s in the program's ha.Config.Set":        {sets: lease[:1], isLibrary: true},
		"ha.Config.Lease = 10000 * time.Millisecond in the program": {sets: lease, isLibrary: true},
		"INTERLOK_HA_FAILOVER_DELAY = 2s in the instance's environment": {
			environ: []string{"INTERLOK_HA_FAILOVER_DELAY=200"},
		},
	} {
		s, err := config.Load(config.Source{Sets: c.sets, Environ: c.environ, Hostname: "a", Root: true})
		if err != nil {
			t.Fatal(err)
		}

		origin := func(key string) string { return s.Shown(key).Origin }
		in := Installation{Origin: origin, Retries: s.Election.Retries, File: "/etc/shop", IsLibrary: c.isLibrary}
		if got := in.Delay(2 * time.Second).String(); got != want {
			t.Errorf("the advice is %q, want %q", got, want)
		}
	}
}

func TestOnlyAPackagedInstanceIsRestartedWithSystemctl(t *testing.T) {
	for isUnpackaged, want := range map[bool]string{false: "systemctl restart interlok-ha", true: ""} {
		in := Installation{IsUnpackaged: isUnpackaged}
		f := Describe("", "", "A restart is due.").With(in.Restart("a")).Finding(shell.Target{})
		if got := f.Remedies.Items()[0].Command; got != want {
			t.Errorf("the command is %q, want %q", got, want)
		}
	}
}
