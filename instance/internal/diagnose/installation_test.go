package diagnose

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func TestCommandsSpareTheOtherClustersOfTheMachine(t *testing.T) {
	t.Chdir("/")
	const leave = "interlok-ha leave --purge --force --dir /etc/interlok-ha"
	for file, want := range map[string]string{
		"/etc/interlok-ha/bootstrap.properties":     leave,
		"/etc/interlok-ha/dns/bootstrap.properties": leave + "/dns",
		"/etc/interlok-ha/trial.properties":         "",
		"etc/interlok-ha/bootstrap.properties":      leave,
		"":                                          "",
	} {
		d := finding.Describe("", "", "").Remedy("Reset it.").With(runLeave("a", file))
		if got := d.Finding(shell.TargetOf("dns", file)).Remedies.Items()[0].Command; got != want {
			t.Errorf("with %q the command is %q, want %q", file, got, want)
		}
	}
}
