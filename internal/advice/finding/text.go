package finding

import (
	"fmt"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
)

// SetRemedies replaces the remedies of a finding, and builds its text: the summary, and the first remedy with its
// command.
func SetRemedies(f *admin.Finding, remedies []admin.Remedy) {
	sentences := []string{f.Summary}
	if len(remedies) > 0 {
		first := remedies[0]
		sentences = append(sentences, first.Text, first.Risk)
		if first.Command != "" {
			sentences = append(sentences, fmt.Sprintf("On %s, run `%s`.", first.On, first.Command))
		}
	}

	f.Remedies = admin.ListOf(remedies)
	f.Text = escape.Text(joinSentences(sentences), "")
}

// joinSentences joins the sentences that are not empty.
func joinSentences(sentences []string) string {
	return strings.Join(slices.DeleteFunc(sentences, func(s string) bool { return s == "" }), " ")
}
