package natshook

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// filter contains the subjects that a consumer selects, sorted.
type filter []string

// everything is the subject that stands for a missing filter.
const everything = ">"

func filterOf(c *jetstream.ConsumerConfig) filter {
	switch {
	case c.FilterSubject != "":
		return filter{c.FilterSubject}
	case len(c.FilterSubjects) > 0:
		return slices.Sorted(slices.Values(c.FilterSubjects))
	}
	return filter{everything}
}

func haveSameFilter(a, b *jetstream.ConsumerInfo) bool {
	return slices.Equal(filterOf(&a.Config), filterOf(&b.Config))
}

// covers reports whether one subject of the filter selects all that the given subject matches.
func (f filter) covers(subject string) bool {
	tokens := strings.Split(subject, ".")
	matches := func(own, token string) bool { return own == token || (own == "*" && token != everything) }

	return slices.ContainsFunc(f, func(pattern string) bool {
		own := strings.Split(pattern, ".")
		if last := len(own) - 1; own[last] == everything && last < len(tokens) {
			return slices.EqualFunc(own[:last], tokens[:last], matches)
		}
		return slices.EqualFunc(own, tokens, matches)
	})
}

// coversStream reports whether the filter selects a message for every sequence number of the stream, so that a skipped
// number means a lost message. That is never so for a mirror with a filter of its own, because it leaves out numbers.
func (f filter) coversStream(c *jetstream.StreamConfig) bool {
	switch {
	case c.Mirror != nil:
		return c.Mirror.FilterSubject == "" && len(c.Mirror.SubjectTransforms) == 0 && f.covers(everything)
	case len(c.Sources) > 0, c.SubjectTransform != nil:
		return f.covers(everything)
	}
	return !slices.ContainsFunc(c.Subjects, func(subject string) bool { return !f.covers(subject) })
}

// compareFilters logs that the filter on the server differs from the program's, if it does, and returns advice for the
// status. A program without a filter gets no advice, because it may leave the consumer's settings to an operator.
func (d *durable) compareFilters(actual filter) adapter.Advice {
	wanted := filterOf(&d.config)
	if slices.Equal(wanted, actual) {
		return adapter.Advice{}
	}

	command := "nats consumer edit " + adapter.ShellWords(d.stream, d.config.Durable)
	for _, subject := range wanted {
		command += " --filter " + adapter.ShellWords(subject)
	}
	d.log.Warn("natshook: the consumer's filter on the server applies, and differs from the program's",
		"server", actual, "program", wanted, "command", command)

	if d.config.FilterSubject == "" && len(d.config.FilterSubjects) == 0 {
		return adapter.Advice{}
	}

	// The status cuts and quotes the advice, which must not change the command.
	cause := fmt.Sprintf("%s has the filter %v, but the program has %v", d, actual, wanted)
	fits := len(cause+"; correct the program, or run "+command) <= adapter.MaxAdvice
	if fits && strconv.Quote(command) == `"`+command+`"` {
		return adapter.Advice{Cause: cause, Remedy: command}
	}

	cause = d.String() + " has another filter than the program, whose log has both, and the command that edits the " +
		"consumer"
	if unread := slices.DeleteFunc(slices.Clone(wanted), actual.covers); len(unread) > 0 {
		cause += fmt.Sprintf("; it does not read %v", unread)
	}
	return adapter.Advice{Cause: cause}
}
