package findings

import (
	"regexp"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// SecondCluster is the cluster billing on a machine that has another one too.
var SecondCluster = shell.Target{Cluster: "billing", File: "/etc/interlok-ha/billing/bootstrap.properties"}

var (
	// aimedCommand matches the beginning of a command that acts on SecondCluster, or on no cluster at all.
	aimedCommand = regexp.MustCompile(`interlok-ha [a-z-]+( [a-z-]+)? ` +
		`(--cluster billing|--instance interlok-ha@billing|(--dir )?/etc/interlok-ha/billing)|` +
		`interlok-ha (keygen|run|wait)\b`)
	anyCommand = regexp.MustCompile(`interlok-ha [a-z]|(systemctl|journalctl) .*interlok-ha($|[^@])|: promote --force`)
)

// CheckAimed reports each finding of SecondCluster with a command that would act on the first cluster.
func CheckAimed(t *testing.T, all []admin.Finding) {
	t.Helper()
	for _, f := range all {
		texts := []string{f.Text, f.Summary, f.Detail}
		for _, r := range f.Remedies.Items() {
			texts = append(texts, r.Text, r.Risk, r.Command)
		}

		for _, text := range texts {
			if anyCommand.MatchString(aimedCommand.ReplaceAllString(text, "")) {
				t.Errorf("%s has %q, want each command in it to name the cluster billing", f.Code, text)
			}
		}
	}
}
