package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/vip"
	"github.com/interlok-ha/interlok-ha/internal/setting"
)

// runningMachine returns the machine a, whose instance runs as a slave with the given settings.
func runningMachine(t *testing.T, sets ...string) Machine {
	t.Helper()
	s, err := config.Load(config.Source{Hostname: "a", Root: true, Sets: sets})
	if err != nil {
		t.Fatal(err)
	}

	e := s.Election
	return Machine{Settings: s, Version: "1", Status: &admin.Status{
		Instance: admin.Instance{Name: "a", Role: admin.RoleSlave, Version: "1"},
		Settings: admin.Settings{DelayMs: e.Delay.Milliseconds(), Retries: e.Retries, Quorum: e.Quorum},
	}}
}

// wantChecks requires one check for each wanted text, which is a part of "result name: text; remedy".
func wantChecks(t *testing.T, cs Checks, want ...string) {
	t.Helper()
	var got []string
	for _, c := range cs {
		got = append(got, fmt.Sprintf("%s %s: %s; %s", c.Result, c.Name, c.Text, c.Remedy))
	}
	if !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("checks = %q, want %q", got, want)
	}
}

// checksOf returns what one step of the examination reports.
func checksOf(step func(*Checks)) (cs Checks) {
	step(&cs)
	return cs
}

func TestUnreadableSettings(t *testing.T) {
	odd := config.Faults{{Place: "file:3", Key: "x", Wrong: "is odd", Instead: "use 2"}}
	denied := config.Faults{{Place: "file", Wrong: fs.ErrPermission.Error(), Instead: "check the path"}}
	remedy := "check the path"
	if os.Geteuid() > 0 {
		remedy = "run doctor as root"
	}

	for want, err := range map[string]error{
		"file:3: x: is odd; use 2":           odd,
		"file: permission denied; " + remedy: denied,
		"run interlok-ha init or join first": fs.ErrNotExist,
		"correct that":                       fs.ErrInvalid,
	} {
		wantChecks(t, Unreadable(err, shell.Target{}), want)
	}
}

func TestQuorumAndKeyAreAdvisedWhereTheyHelp(t *testing.T) {
	p := runningMachine(t)
	wantChecks(t, checksOf(p.checkSettings), "ok settings", "warning quorum", "warning key")

	p.Settings.Design = config.Design33
	wantChecks(t, checksOf(p.checkSettings), "ok settings")

	p = runningMachine(t)
	p.Settings.Network.Interface = "lo"
	p.Status.Instance.Name = "former"
	wantChecks(t, checksOf(p.checkSettings), "ok settings: instance former")
}

func TestWarningsAreNamedAfterTheirSettings(t *testing.T) {
	p := runningMachine(t)
	p.Witness = "it answers"
	p.Warnings = []setting.Warning{{Key: "failover.votes"}, {Key: "failover.quorum"}, {Key: "failover.health.command"}}

	wantChecks(t, checksOf(p.addConfigWarnings),
		"warning votes", "warning quorum", "failed health.command", "ok witness: it answers")
}

func TestUnitsAndAddressesAreConfirmedOnlyOnAFitCandidate(t *testing.T) {
	p := runningMachine(t)
	p.Settings.Units = []string{"nginx.service"}
	p.Settings.Network.Addresses = []vip.Address{{Prefix: netip.MustParsePrefix("192.0.2.10/24"), Interface: "lo"}}
	checks := func() Checks { return append(checksOf(p.addConfigWarnings), p.ExamineStart(t.Context())...) }
	wantChecks(t, checks(), "ok unit: nginx.service", "ok address")

	p.Warnings = []setting.Warning{{Key: "failover.workload.unit"}, {Key: "failover.address"}}
	wantChecks(t, checks(), "failed unit", "failed address")

	p.Warnings = nil
	p.Settings.Election.Candidate = false
	wantChecks(t, checks())
}

func TestInstanceIsComparedWithItsService(t *testing.T) {
	for _, c := range []struct {
		runs                bool
		state, atBoot, want string
	}{
		{false, "", "", "warning instance: it does not run here yet"},
		{false, "inactive", "disabled", "warning instance: it does not run here yet"},
		{false, "inactive", "enabled", "failed instance: it does not run, and its service is inactive"},
		{false, "failed", "disabled", "journalctl -u interlok-ha says why"},
		{true, "active", "disabled", "will not after a reboot; run systemctl enable interlok-ha"},
		{true, "active", "enabled", "ok instance: it runs, as slave"},
		{true, "inactive", "disabled", "ok instance: it runs, as slave"},
	} {
		p := runningMachine(t)
		if !c.runs {
			p.Status = nil
		}
		if c.state != "" {
			p.Service = map[string]string{"Id": "interlok-ha", "ActiveState": c.state, "UnitFileState": c.atBoot}
		}
		wantChecks(t, checksOf(p.checkInstance), c.want)
	}

	frozen := Machine{StatusError: errors.New("timeout")}
	wantChecks(t, checksOf(frozen.checkInstance), "failed instance: it does not answer: timeout")
}

func TestRestartIsAdvisedOnceForWhatHasChanged(t *testing.T) {
	edited := []string{"ok instance", "it runs with other settings than"}
	for name, c := range map[string]struct {
		change func(*Machine)
		want   []string
	}{
		"nothing":     {func(*Machine) {}, edited[:1]},
		"the delay":   {func(p *Machine) { p.Status.Settings.DelayMs++ }, edited},
		"the retries": {func(p *Machine) { p.Status.Settings.Retries++ }, edited},
		"the quorum":  {func(p *Machine) { p.Status.Settings.Quorum++ }, edited},
		"the version": {func(p *Machine) { p.Version = "2" }, []string{"ok", "version 1, and this program has 2"}},
		"protocol 3.3 has its own timing": {func(p *Machine) {
			p.Settings.Design = config.Design33
			p.Status.Settings.DelayMs++
		}, edited[:1]},
		"the instance has noticed the edit": {func(p *Machine) {
			p.Status.Settings.DelayMs++
			p.Status.Advice = []admin.Finding{{Code: admin.AdviceRestartDue, Text: "noticed"}}
		}, []string{"ok", "warning instance: noticed"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := runningMachine(t)
			p.File = t.TempDir()
			c.change(&p)
			wantChecks(t, checksOf(p.checkInstance), c.want...)
		})
	}
}

func TestWitnessNeedsNeitherHealthNorCommand(t *testing.T) {
	p := runningMachine(t)
	p.Settings.Election.Candidate = false
	p.Status.Instance.Unready = admin.ListOf([]admin.Finding{{Code: "health"}})
	p.Command = []string{"/no/such/program"}

	cs := checksOf(p.checkInstance)
	p.checkCommand(t.Context(), &cs)
	wantChecks(t, cs, "ok instance")
}

func TestCommandOfTheNextStartIsChecked(t *testing.T) {
	var cs Checks
	p := runningMachine(t)
	p.checkCommand(t.Context(), &cs)
	Machine{Settings: p.Settings}.checkCommand(t.Context(), &cs)
	wantChecks(t, cs)

	p.Command = []string{"/no/such/next"}
	p.Status.Workload = &admin.Workload{Command: []string{"/no/such/former"}}
	p.checkCommand(t.Context(), &cs)
	wantChecks(t, cs, "/no/such/next")
}

func TestMissingInterfaceOfAnAddressIsReportedOnce(t *testing.T) {
	p := runningMachine(t, "failover.address=192.0.2.10/24@nosuch0")
	t.Setenv("PATH", t.TempDir()) // The firewall of this machine is not examined.

	// A running instance may have started before the address was edited.
	for _, status := range []*admin.Status{p.Status, nil} {
		p.Status = status
		cs := checksOf(p.checkAddresses)
		if cs.Failed() != 1 {
			t.Errorf("checks with the status %v = %+v, want one failure", status, cs)
		}

		p.addSetupChecks(t.Context(), &cs)
		wantChecks(t, slices.DeleteFunc(cs, func(c Check) bool { return c.Result != Failed }), "failed address")
	}
}

func TestAddressesDoNotFailForTheLackOfAnInstance(t *testing.T) {
	p := runningMachine(t)
	p.Status = nil
	wantChecks(t, checksOf(p.checkAddresses), "ok address")
}

func TestWitnessThatHasAnsweredIsNotAskedAgain(t *testing.T) {
	p := runningMachine(t)
	p.Settings.Election.Witness = "unknown:" // Another attempt would fail.
	t.Setenv("PATH", t.TempDir())

	cs := Checks{{Name: "witness", Result: OK}}
	p.addSetupChecks(t.Context(), &cs)
	wantChecks(t, slices.DeleteFunc(cs, func(c Check) bool { return c.Name != "witness" }), "ok witness")
}
