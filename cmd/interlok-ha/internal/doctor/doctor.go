// Package doctor has the checks of `interlok-ha doctor`. Start with [Machine.Examine]. The caller passes in the
// findings of `config check` and `status`. This package adds checks of the disk and the service, and probes the
// connection to each peer in both directions.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/setting"
)

// Result is the outcome of a check.
type Result string

// The values of [Result].
const (
	OK      Result = "ok"
	Warning Result = "warning" // the cluster can work, or the check has to wait until more instances run
	Failed  Result = "failed"
)

// Check is one line of the output.
type Check struct {
	Name   string `json:"name"`
	Result Result `json:"result"`
	Text   string `json:"text"`
	Remedy string `json:"remedy,omitempty"`

	// Step is the remedy for a terminal, if it consists of one command. It has that command apart from its words.
	Step admin.Remedy `json:"-"`
}

// Checks is a list of checks.
type Checks []Check

func (cs *Checks) add(r Result, name, remedy, text string, args ...any) {
	*cs = append(*cs, Check{Name: name, Result: r, Text: fmt.Sprintf(text, args...), Remedy: remedy})
}

// failUntilRun adds a failed check that one command corrects. purpose says what that command does.
func (cs *Checks) failUntilRun(name string, c shell.Command, purpose, text string, args ...any) {
	command := shell.Plain(c)
	cs.add(Failed, name, "run "+command, text, args...)
	(*cs)[len(*cs)-1].Step = admin.Remedy{Text: purpose, On: "this machine", Command: command}
}

func (cs *Checks) ok(name, text string, args ...any) { cs.add(OK, name, "", text, args...) }

// Failed returns the number of checks that have failed.
func (cs Checks) Failed() int {
	return len(slices.DeleteFunc(slices.Clone(cs), func(c Check) bool { return c.Result != Failed }))
}

// Machine has what the caller knows about this machine before the checks run.
type Machine struct {
	Settings *config.Settings
	File     string            // path of the settings, or "" if they come from the environment
	Target   shell.Target      // the cluster on which advised commands act
	Version  string            // the version of this program
	Warnings []setting.Warning // the warnings of `config check` about this machine
	Witness  string            // what the witness database has answered
	Service  map[string]string // properties of the service that reads File, or nil if there is none
	Command  []string          // the command that this service passes to the instance

	Status      *admin.Status  // nil if no instance answers here
	Members     []admin.Member // the members that this instance has stored
	StatusError error          // why an instance that may run here does not answer
}

// Unreadable returns the checks for settings that cannot be loaded.
func Unreadable(err error, target shell.Target) (cs Checks) {
	faults, _ := errors.AsType[config.Faults](err)
	for _, f := range faults {
		if strings.Contains(f.Wrong, fs.ErrPermission.Error()) && os.Geteuid() > 0 {
			f.Instead = "run doctor as root, or as the user of the instance"
		}

		place := f.Place
		if f.Key != "" {
			place += ": " + f.Key
		}
		cs.add(Failed, "settings", f.Instead, "%s: %s", place, f.Wrong)
	}
	if len(faults) > 0 {
		return cs
	}

	if errors.Is(err, fs.ErrNotExist) {
		remedy := target.Sprintf("run %s or join first, or name the FILE that run has", shell.Interlok("init"))
		cs.add(Failed, "settings", remedy, "%v", err)
	} else {
		cs.add(Failed, "settings", "correct that, or run doctor as the user of the instance", "%v", err)
	}
	return cs
}

// Examine runs all checks.
func (p Machine) Examine(ctx context.Context) (cs Checks) {
	p.checkSettings(&cs)
	p.addConfigWarnings(&cs)
	cs = append(cs, p.ExamineStart(ctx)...)
	p.addSetupChecks(ctx, &cs)
	p.checkDisk(&cs)
	p.checkInstance(&cs)
	return append(cs, p.checkPeers(ctx)...)
}

// BypassesService reports whether the instance runs without the service of the package. Something else has started it
// then, so the service's user and sandbox say nothing about its next start.
func (p Machine) BypassesService() bool {
	runs := p.Status != nil || p.StatusError != nil
	return runs && p.Service != nil && p.Service["ActiveState"] != "active"
}

// ExamineStart runs the checks of the next start that depend on the service and its user. `config check` runs them too.
func (p Machine) ExamineStart(ctx context.Context) (cs Checks) {
	if p.BypassesService() {
		p.Service = nil
		p.Command = nil
	}

	s := p.Settings
	isAboutAddress := func(w setting.Warning) bool { return checkOfSetting(w.Key) == "address" }
	if len(s.Network.Addresses) > 0 && s.Election.Candidate && !slices.ContainsFunc(p.Warnings, isAboutAddress) {
		p.checkAddresses(&cs)
	}

	p.checkCommand(ctx, &cs)
	p.checkScripts(ctx, &cs)
	p.checkState(&cs)
	p.checkSecrets(ctx, &cs)
	return cs
}

// checkSettings reports the settings with their warnings, and warns of a cluster without a quorum or a key.
func (p Machine) checkSettings(cs *Checks) {
	s := p.Settings
	cs.ok("settings", "instance %s of cluster %s, quorum %d, lease %v", p.name(), s.Cluster, s.Election.Quorum,
		s.Down())
	for _, warning := range s.Warnings {
		cs.add(Warning, "settings", "", "%s", warning)
	}

	// The protocol of 3.3 has neither a quorum nor a key, and a cluster on the loopback interface has only one machine.
	if s.Design == config.Design33 || s.Network.Interface == "lo" {
		return
	}

	if s.Election.Quorum == 0 {
		cs.add(Warning, "quorum", "write failover.quorum=2, with a third machine or failover.witness",
			"without a quorum, machines that cannot reach each other all run the service")
	}
	if len(s.Keys) == 0 {
		cs.add(Warning, "key", "make one with interlok-ha keygen, and name it in failover.key.file",
			"without a key, anyone on the network can take mastership")
	}
}

// checkOfSetting returns the name of the check for the setting with this key.
func checkOfSetting(key string) string {
	return strings.TrimPrefix(strings.TrimPrefix(key, "failover."), "workload.")
}

// addConfigWarnings turns the warnings of `config check` about this machine into checks, each named after its setting.
// Units that have caused no warning get a check too.
func (p Machine) addConfigWarnings(cs *Checks) {
	s := p.Settings
	warned := map[string]bool{}

	for _, warning := range p.Warnings {
		name := checkOfSetting(warning.Key)
		result := Failed
		if name == "votes" || name == "quorum" { // this is about the settings of other machines
			result = Warning
		}

		warned[name] = true
		cs.add(result, name, "", "%s", warning)
	}

	if p.Witness != "" {
		cs.ok("witness", "%s", p.Witness)
	}

	if len(s.Units) > 0 && s.Election.Candidate && !warned["unit"] {
		cs.ok("unit", "%s can run here, and only on the master", strings.Join(s.Units, " "))
	}
}

// checkInstance reports whether the instance runs, and turns the problems and the advice of its status into checks.
func (p Machine) checkInstance(cs *Checks) {
	unit := strings.TrimSuffix(p.Service["Id"], ".service")
	enabled := p.Service["UnitFileState"] == "enabled"
	shouldRun := p.Service != nil && (enabled || p.Service["ActiveState"] != "inactive")

	switch {
	case p.StatusError != nil:
		cs.add(Failed, "instance", "run doctor as root; if that is no different, restart the instance",
			"it does not answer: %v", p.StatusError)
	case p.Status == nil && shouldRun:
		remedy := p.Target.Sprintf("%s says why; then %s", shell.Journalctl("-u", unit),
			shell.Systemctl("start", unit))
		cs.add(Failed, "instance", remedy, "it does not run, and its service is %s", p.Service["ActiveState"])
	case p.Status == nil:
		cs.add(Warning, "instance", "start it, and run doctor again", "it does not run here yet")
	case p.Service["ActiveState"] == "active" && p.Service["UnitFileState"] == "disabled":
		cs.failUntilRun("instance", shell.Systemctl("enable", unit), "Enable its service.",
			"it runs, but will not after a reboot")
	default:
		cs.ok("instance", "it runs, as %s", p.Status.Instance.Role)
	}
	if p.Status == nil {
		return
	}

	for _, problem := range p.Status.Problems {
		cs.add(Failed, problem.Code, "", "%s", problem.Text)
	}
	for _, reason := range p.Status.Instance.Unready.Items() {
		if reason.Code == "health" && p.Settings.Election.Candidate { // on a slave this is no problem of the status
			cs.add(Failed, "health", "the instance's log has the output of failover.health.command", "%s", reason.Text)
		}
	}

	if p.version() != p.Version {
		cs.add(Warning, "instance", "restart it, one machine at a time",
			"it runs version %s, and this program has %s", p.version(), p.Version)
	}

	for _, advice := range p.Status.Advice {
		switch advice.Code {
		case admin.AdviceSettingsDiffer:
			cs.add(Warning, "settings", "", "%s", advice.Text)
		case finding.StartFailed:
			cs.add(Warning, "service", "", "%s", advice.Text)
		case admin.AdviceLeaseShort:
			cs.add(Warning, "lease", "", "%s", advice.Text)
		case admin.AdviceReloadDue:
			cs.add(Warning, "key", "", "%s", advice.Text)
		case admin.AdviceAddressSilent:
			cs.add(Warning, "address", "", "%s", advice.Text)
		}
	}

	for _, advice := range p.Status.Advice {
		if advice.Code == admin.AdviceRestartDue {
			cs.add(Warning, "instance", "", "%s", advice.Text)
			return
		}
	}

	// The instance notices edits of its file only after a while, and changes of its flags or environment never.
	if info, err := os.Stat(p.File); err == nil && p.runsWithOtherSettings() {
		cs.add(Warning, "instance", "restart it", "it runs with other settings than %s has since %s", p.File,
			info.ModTime().Format("2006-01-02 15:04"))
	}
}

// runsWithOtherSettings reports whether the timing or the quorum in the status differs from the file's.
func (p Machine) runsWithOtherSettings() bool {
	have := p.Status.Settings
	want := p.Settings.Election
	differs := have.DelayMs != want.Delay.Milliseconds() || have.Retries != want.Retries || have.Quorum != want.Quorum
	return p.Settings.Design == config.Design306 && differs
}
