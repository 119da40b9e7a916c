// Package finding builds the problems and the advice that an instance reports.
//
// A finding is written once, as a summary, a detail and remedies:
//
//	finding.Describe(code, name, "The disk of %s is full.", name).
//		Explain("It cannot vote.").
//		Remedy("Free some space.").
//		Run(name, shell.Program("df -h", dir)).
//		Finding(target)
//
// Logs and pipes get a text of one line, which is the summary and the first remedy. So the summary has to say what is
// wrong and with what, also to a reader who does not get the detail.
package finding

import (
	"strings"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// Draft is a finding that is being written. It is not tied to a cluster until [Draft.Finding] prints its commands. The
// methods that add to it do nothing if it is nil, so that a check can describe its finding without a branch.
type Draft struct {
	code, of string
	summary  sentence
	detail   []sentence
	remedies []remedy
	links    []admin.FindingLink
}

// remedy is an [admin.Remedy] whose command has not been printed yet.
type remedy struct {
	text    sentence
	risk    string
	on      string // where to run the command; empty if there is none
	command shell.Command
}

// Describe begins a finding with its summary. The argument of is its subject, such as the name of a peer.
func Describe(code, of, summary string, args ...any) *Draft {
	return &Draft{code: code, of: of, summary: sentence{summary, args}}
}

// Finding returns the result, whose commands act on the target.
func (d *Draft) Finding(target shell.Target) admin.Finding {
	var detail []string
	for _, s := range d.detail {
		detail = append(detail, s.print(target))
	}

	var remedies []admin.Remedy
	for _, r := range d.remedies {
		printed := admin.Remedy{Text: r.text.print(target), Risk: r.risk, On: r.on}
		if r.on != "" {
			printed.Command = target.Print(r.command)
			printed.Subcommand, printed.Arguments = r.command.AroundInstance()
		}
		remedies = append(remedies, printed)
	}

	f := admin.Finding{
		Code:    d.code,
		Of:      d.of,
		Summary: d.summary.print(target),
		Detail:  joinSentences(detail),
		Links:   admin.ListOf(d.links),
	}
	SetRemedies(&f, remedies)
	return f
}

// Explain adds sentences to the detail.
func (d *Draft) Explain(format string, args ...any) *Draft {
	if d != nil {
		d.detail = append(d.detail, sentence{format, args})
	}
	return d
}

// Remedy adds a remedy. The first one has to be safe.
func (d *Draft) Remedy(format string, args ...any) *Draft {
	if d != nil {
		d.remedies = append(d.remedies, remedy{text: sentence{format, args}})
	}
	return d
}

// Risk names the harm that the last remedy can do. The remedy itself names its condition.
func (d *Draft) Risk(text string) *Draft {
	if last := d.lastRemedy(); last != nil {
		last.risk = text
	}
	return d
}

// lastRemedy returns nil if the draft is nil, or has no remedy.
func (d *Draft) lastRemedy() *remedy {
	if d == nil || len(d.remedies) == 0 {
		return nil
	}
	return &d.remedies[len(d.remedies)-1]
}

// LinkMessage adds a link to a message. It omits an id that JSON would change, which could be that of another message.
func (d *Draft) LinkMessage(key, workflow string) *Draft {
	if !utf8.ValidString(key) || !utf8.ValidString(workflow) {
		return d
	}
	return d.addLink(admin.FindingLink{ID: key, Workflow: workflow})
}

// LinkList adds a link to the list of the messages in a state or phase.
func (d *Draft) LinkList(state string) *Draft { return d.addLink(admin.FindingLink{State: state}) }

func (d *Draft) addLink(link admin.FindingLink) *Draft {
	if d != nil {
		d.links = append(d.links, link)
	}
	return d
}

// If returns d if the condition holds, and otherwise nil, so that the rest of a chain of calls is skipped.
func (d *Draft) If(condition bool) *Draft {
	if !condition {
		return nil
	}
	return d
}

// Part adds something to a draft, such as a remedy that several findings share.
type Part func(*Draft)

// With adds a part.
func (d *Draft) With(add Part) *Draft {
	if d != nil {
		add(d)
	}
	return d
}

// sentence is a format with its arguments, which may be commands.
type sentence struct {
	format string
	args   []any
}

// print returns the sentence with a capital letter and a full stop. A name at its beginning keeps its case, because it
// is an argument.
func (s sentence) print(target shell.Target) string {
	text := target.Sprintf(s.format, s.args...)
	if text == "" {
		return ""
	}

	if !strings.HasPrefix(s.format, "%") {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	if !strings.HasSuffix(text, ".") && !strings.HasSuffix(text, "?") {
		text += "."
	}
	return text
}
