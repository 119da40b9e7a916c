package workload

import (
	"slices"
	"strings"
)

// termVariables are the variables of COMMAND that are valid only during its term.
var termVariables = []string{
	"INTERLOK_HA_TOKEN", "INTERLOK_HA_EPOCH", "INTERLOK_HA_TOKEN_FILE", "INTERLOK_HA_URL", "INTERLOK_HA_API_TOKEN",
}

// NotifyEnviron returns the environment of a notification: base, and those variables of r that describe the
// instance. The keeper gives the same to the notification that it runs after the death of the instance.
func (r Reign) NotifyEnviron(base []string) []string { return withoutTerm(r.environ(base, "")) }

func withoutTerm(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(termVariables, name)
	})
}
