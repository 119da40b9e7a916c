package stuck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
)

// Findings are the problems and the advice about messages and their sources.
type Findings struct{ Problems, Advice []admin.Finding }

// Report collects troubles for the status, which has one finding for each workflow and case.
type Report map[subject]group

type subject struct {
	workflow string
	of       Case
}

type group struct {
	oldest Trouble
	count  int
	// unkept counts the further messages that have no record.
	unkept int
}

// Add adds a trouble.
func (r Report) Add(t Trouble) {
	s := subject{t.Workflow, t.Case}
	g := r[s]
	if g.count++; g.count == 1 || t.Since.Before(g.oldest.Since) {
		g.oldest = t
	}
	g.unkept += t.Loose.Unkept
	r[s] = g
}

// Findings returns what the status says about the troubles.
func (r Report) Findings() (f Findings) {
	subjects := slices.SortedFunc(maps.Keys(r), func(a, b subject) int {
		return cmp.Or(compareCases(a.of, b.of), cmp.Compare(a.workflow, b.workflow))
	})
	for _, s := range subjects {
		of := s.workflow + " " + s.of.String()
		switch cases[s.of].severity {
		case problem:
			f.Problems = append(f.Problems, admin.Finding{Code: admin.ProblemInFlight, Of: of, Text: r[s].text()})
		case advice:
			f.Advice = append(f.Advice, admin.Finding{Code: admin.AdviceUnfinished, Of: of, Text: r[s].text()})
		case counted, listed:
		}
	}
	return f
}

func (g group) text() string {
	t := g.oldest
	text, message := cases[t.Case].text, fmt.Sprintf("the message %.200q of the workflow %.64q", t.Key, t.Workflow)
	if t.Loose.Unknown != "" {
		text += "; the outcome of {unknown} is not known, so ask its receiver"
	}
	if g.count > 1 {
		message += fmt.Sprintf(" (and %d more)", g.count-1)
		text += "; interlok-ha messages ls --state unfinished lists them all"
	}
	if g.unkept > 0 {
		text += fmt.Sprintf("; %d further refused messages were not kept, because they would have evicted done ones, "+
			"so their source has to deliver them again", g.unkept)
	}
	return strings.NewReplacer(
		"{unknown}", effectWithKey(t.Loose.Unknown, t.Loose.UnknownKey),
		"{message}", message,
		"{since}", t.Since.UTC().Format(time.RFC3339),
		"{effect}", fmt.Sprintf("%.64q", t.Effect),
	).Replace(text)
}

// Unclaimed returns the problem that the service does not take up so many idle messages. id is one of them.
func Unclaimed(count int, id string) admin.Finding {
	text := fmt.Sprintf("the service does not take up messages that were left in flight (%d of them), such as %.200q: "+
		"interlok-ha messages ls --state in-flight lists them; deliver them again, "+
		"or end them with interlok-ha messages cancel ID", count, id)
	return admin.Finding{Code: admin.ProblemInFlight, Of: "unclaimed", Text: text}
}
