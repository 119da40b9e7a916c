package finding

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// This file has the phrases and remedies that the findings of an instance share with those of its extensions.

// Acknowledge says how to clear the report of a past event on the named instance.
func Acknowledge(on string) Part {
	return func(d *Draft) {
		d.Remedy("Once you have dealt with it, clear this report.").
			Risk("That also clears all other reports of past events, so read those first.").
			Run(on, shell.Interlok("acknowledge"))
	}
}

// WithUnits adds units to a call of journalctl.
func WithUnits(command shell.Command, units []string) shell.Command {
	for _, unit := range units {
		command = command.Then("-u", unit)
	}
	return command
}

// Plain rewords another package's clause for an administrator. It names the instance that the clause is about,
// because a finding may be read on any machine.
func Plain(instance, cause string) Phrase {
	return func() string {
		return strings.NewReplacer(
			"this instance", instance,
			"this machine", instance,
			"arrive here", "reach "+instance,
			"missing here", "missing on "+instance,
			"committed entries", "the latest entries",
			"be committed", "be saved",
			"stay in flight", "stay unfinished",
			"ended the term of", "took the master's role from",
		).Replace(cause)
	}
}

// Capital begins another package's clause with a capital letter. The clause must not begin with a name.
func Capital(clause string) string {
	if clause == "" {
		return ""
	}
	return strings.ToUpper(clause[:1]) + clause[1:]
}
