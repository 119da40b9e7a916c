package finding

import (
	"path/filepath"
	"regexp"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// Master is the place of a command that has to run on whichever instance is master.
const Master = "the master"

// Run adds a command to the last remedy, and says on which machine to run it. The command is omitted if an argument has
// a zero byte, at which a shell would cut it off.
func (d *Draft) Run(on string, command shell.Command) *Draft {
	if last := d.lastRemedy(); last != nil && !command.HasZeroByte() {
		last.on = on
		last.command = command
	}
	return d
}

// RunFor adds a subcommand about one message, which has to run on the master. The workflow may be empty.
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

// connecting matches the beginning of each advised command that connects to an instance, and the flag of [InCluster].
var connecting = regexp.MustCompile(`^(interlok-ha (?:(?:cache|fence|maintenance|members|messages) [a-z-]+|` +
	`acknowledge|backup|drain|forget|history|promote|resume|status|switchover))(?: --cluster \S+)?`)

// Aim sets the flags that choose an instance in the commands of these findings. flagsFor returns them for the place of
// a command, each after a space. They replace the flag of [InCluster].
func Aim(all []admin.Finding, flagsFor func(on string) string) {
	for i := range all {
		remedies := all[i].Remedies.Items()
		for j, r := range remedies {
			if match := connecting.FindStringSubmatch(r.Command); match != nil {
				remedies[j].Command = match[1] + flagsFor(r.On) + r.Command[len(match[0]):]
			}
		}
		all[i].Remedies = admin.ListOf(remedies)
	}
}

// InCluster names the cluster in the commands of these findings, because a machine may run several. It does nothing if
// the name is empty.
func InCluster(all []admin.Finding, cluster string) {
	if shell.Quote(cluster) == cluster {
		Aim(all, func(string) string { return " --cluster " + cluster })
	}
}
