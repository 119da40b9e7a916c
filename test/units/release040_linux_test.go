package units

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestTimerSurvivesGoingBackToRelease040 puts a machine back, and upgrades it again. The timer's stamp is older than a
// due time that another master would have had.
func TestTimerSurvivesGoingBackToRelease040(t *testing.T) {
	if !lab.Full() {
		t.Skip("builds a release, and so needs -full")
	}
	const name = `daily\x2dreport`
	c, m := alone(t, "failover.workload.unit="+strings.ReplaceAll(name, `\`, `\\`)+".timer")
	released := filepath.Join(t.TempDir(), "released")
	lab.Do(t, lab.Source(t, "6eb351f3"), "go", "build", "-trimpath", "-o", released, "./cmd/interlok-ha")
	program, err := os.ReadFile(released)
	if err != nil {
		t.Fatal(err)
	}
	m.Write("/srv/released", string(program))
	m.Do("cp", "/usr/bin/interlok-ha", "/srv/present")
	install := func(program string) {
		m.Do("sh", "-ec", "install /srv/$0 /usr/bin/next; mv /usr/bin/next /usr/bin/interlok-ha", program)
	}
	setUp := func() string { return m.Do("interlok-ha", "unit", "setup", name+".timer") }
	expect := func(step, persistent string) {
		t.Helper()
		c.awaitWork(m, "running")
		c.until(m, "! ls /run/interlok_ha/units/skip-*")
		lab.Never(t, "the job runs "+step, time.Second, func() bool { return m.Do("cat", "/srv/jobs") != "" })
		if got := m.Do("systemctl", "show", "-P", "Persistent", name+".timer"); got != persistent {
			t.Fatalf("%s, Persistent= is %s", step, got)
		}
		c.until(m, "interlok-ha status --exit-code")
	}
	due := time.Now().Add(-time.Hour).UTC().Format(time.DateTime)
	m.Write(unitFolder+name+".timer", "[Timer]\nOnCalendar="+due+" UTC\nOnCalendar=2199-01-01\nPersistent=true\n"+
		"AccuracySec=1ms\n")
	m.Write(unitFolder+name+".service", "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo ran >>/srv/jobs'\n")
	m.Write("/srv/jobs", "")
	setUp()
	m.Do("systemctl", "enable", "--now", "interlok-ha")
	expect("at first", "yes")

	install("released")
	m.Do("sh", "-ec", `systemctl stop interlok-ha; touch -d yesterday "/var/lib/systemd/timers/stamp-$0.timer"; sync`,
		name)
	m.PowerOff() // systemd forgets the timer's previous start, by which that release would know to skip the job
	m.Boot()
	expect("after going back", "no")
	m.Do("sh", "-ec", "! ls $0interlok_ha-stamp-*", unitFolder)

	install("present")
	if out := setUp(); !strings.Contains(out, "stays off") {
		t.Errorf("setup does not say that it has to run again: %s", out)
	}
	expect("after a setup beside the running release", "no")
	m.Do("systemctl", "restart", "interlok-ha")
	expect("after the upgrade", "no")
	c.obey(m, adviceOf(m, admin.AdviceTimerDiffers), `interlok-ha unit setup .*`)
	expect("after the advised setup", "yes")
}
