package diagnose

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/finding"
)

func TestCommandsSpareTheOtherClustersOfTheMachine(t *testing.T) {
	t.Chdir("/")
	const leave = "interlok-ha leave --purge --force --dir /etc/interlok-ha"
	for _, c := range []struct{ file, leave, setup string }{
		{"/etc/interlok-ha/bootstrap.properties", leave, ""},
		{"/etc/interlok-ha/dns/bootstrap.properties", leave + "/dns", "--instance interlok-ha@dns.service"},
		{"/etc/interlok-ha/trial.properties", "", ""},
		{"etc/interlok-ha/bootstrap.properties", leave, ""},
		{"", "", ""},
	} {
		d := new(finding.Draft).Remedy("Reset it.").With(runLeave("a", c.file))
		if got := d.Remedies.Items()[0].Command; got != c.leave {
			t.Errorf("with %q the command is %q, want %q", c.file, got, c.leave)
		}
		if got := strings.Join(unitSetupFlags(c.file), " "); got != c.setup {
			t.Errorf("with %q unit setup gets %q, want %q", c.file, got, c.setup)
		}
	}
}
