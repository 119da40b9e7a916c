package doctor

import (
	"regexp"
	"strings"
)

// Release 0.10.0 has fixed the warnings of node.CheckHere as exported strings. Only this file takes them apart.

// keyOfWarning finds the setting that a warning of `config check` is about.
var keyOfWarning = regexp.MustCompile(`failover\.([a-z.]+): `)

// checkOfWarning returns the name of the check for a warning, which is that of its setting.
func checkOfWarning(warning string) string {
	if m := keyOfWarning.FindStringSubmatch(warning); m != nil {
		return strings.TrimPrefix(m[1], "workload.")
	}
	return "settings"
}
