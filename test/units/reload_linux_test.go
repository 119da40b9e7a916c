package units

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

func TestReloadFailsWithAnUnusableKeyFile(t *testing.T) {
	t.Parallel()
	m := newCluster(t, 1).Machines[0]
	awaitJournal := func(text string) {
		t.Helper()
		lab.Wait(t, "the journal says "+text, time.Minute, func() bool {
			return strings.Contains(m.Do("journalctl", "-u", "interlok-ha", "-o", "cat"), text)
		})
	}

	// Only the arguments name the key file.
	m.Do("sed", "-i", "/failover.key.file/d", "/etc/interlok-ha/bootstrap.properties")
	m.Write("/etc/default/interlok-ha", `ARGS="--set failover.key.file=/etc/interlok-ha/key -- /bin/sleep 1000"`+"\n")
	m.Do("systemctl", "start", "interlok-ha")
	pid := m.Do("systemctl", "show", "-P", "MainPID", "interlok-ha")

	m.Do("sh", "-c", "echo truncated >/etc/interlok-ha/key")
	if out, err := m.Run("systemctl", "reload", "interlok-ha"); err == nil {
		t.Errorf("the reload of an unusable key file has succeeded: %s", out)
	}
	awaitJournal("/etc/interlok-ha/key: ")

	m.Do("sh", "-c", "interlok-ha keygen >/etc/interlok-ha/key && systemctl reload interlok-ha")
	awaitJournal("Reloaded the keys")
	if got := m.Do("systemctl", "show", "-P", "MainPID", "interlok-ha"); got != pid {
		t.Errorf("the instance has the process id %s after the reloads, want %s as before", got, pid)
	}
}
