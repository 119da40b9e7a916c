package finding

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// Master is the place of a command that has to run on whichever instance is master.
const Master = "the master"

// NameMaster adds the master's name to the place of each command that has to run there. The result is for people.
func NameMaster(all []admin.Finding, name string) {
	for i := range all {
		remedies := all[i].Remedies.Items()
		for j := range remedies {
			if remedies[j].On == Master {
				remedies[j].On += " " + name
			}
		}
		all[i].Remedies = admin.ListOf(remedies)
	}
}

// ThroughSlave returns the findings with the name of a slave in place of [Master], in each command that works as well
// on a slave that forwards changes.
func ThroughSlave(all []admin.Finding, name string) []admin.Finding {
	all = slices.Clone(all)
	for i := range all {
		remedies := all[i].Remedies.Items()
		for j, r := range remedies {
			if r.On == Master && worksOnSlave(r) {
				remedies[j].On = name
				SetRemedies(&all[i], remedies)
			}
		}
	}
	return all
}

// worksOnSlave reports whether a slave forwards the command of a remedy, or answers it as the master does.
func worksOnSlave(r admin.Remedy) bool {
	has := func(flag string) bool { return strings.Contains(r.Arguments, flag) }

	switch strings.TrimPrefix(r.Subcommand, "interlok-ha ") {
	case "messages show", "status":
		return true
	case "messages retry", "messages cancel": // A slave refuses a filter.
		return !has("--state") && !has("--phase")
	case "messages ls": // Only the master has the column BEHIND, and knows which attempts are in progress.
		return !has("--order-key") && !has("--state unfinished") && !has("--state in-doubt")
	case "acknowledge": // Without ids, each instance clears its own reports.
		return r.Arguments != ""
	}
	return false
}

// Run adds a command to the last remedy, and says on which machine to run it. The command is omitted if an argument has
// a zero byte, at which a shell would cut it off.
func (d *Draft) Run(on string, command shell.Command) *Draft {
	if last := d.lastRemedy(); last != nil && !command.HasZeroByte() {
		last.on = on
		last.command = command
	}
	return d
}

// RunFor adds a subcommand about one message, whose place is the master. The workflow may be empty.
func (d *Draft) RunFor(subcommand shell.Literal, key, workflow string) *Draft {
	command := shell.Interlok(subcommand)
	if workflow != "" {
		command = command.Then("--workflow", workflow)
	}
	return d.Run(Master, command.Then("", shell.Operands(key)...))
}

// Path makes a path absolute, because a command is not pasted in the working directory of the instance.
func Path(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}
