package findings

import (
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Whole returns all that these findings say on a terminal, with a line for each part. A test searches it for a detail
// or a later remedy, which the field Text lacks. The line of a command begins with "On PLACE: ".
func Whole(all ...admin.Finding) string {
	var parts []string
	for _, f := range all {
		if f.Summary == "" {
			parts = append(parts, f.Text)
		}

		parts = append(parts, f.Summary, f.Detail)
		for _, r := range f.Remedies.Items() {
			parts = append(parts, r.Text, r.Risk)
			if r.Command != "" {
				parts = append(parts, "On "+r.On+": "+r.Command)
			}
		}
	}
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "\n")
}
