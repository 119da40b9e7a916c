package cacheentry

import (
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// The jar that connects a Java adapter of Interlok to this program appends one of these marks to a step's name, if the
// adapter on the next master will repeat that step.
const (
	markRepeated = "*" // a publish that the jar cannot leave out
	markUnknown  = "?" // a service that may have had an effect; the jar cannot find out
)

// adapterID matches the message ids that the jar for Interlok generates. Only in those messages does a * or ? at the
// end of a step's name have a meaning.
var adapterID = regexp.MustCompile(`~[0-9a-f]{8}\.[0-9a-z]{8}(/|$)`)

// addPublishes lists the steps of m that have published it in e.Published, and those that may have, or will be
// repeated, in e.Doubt.
func addPublishes(e *admin.CacheEntry, m *codec.Envelope) {
	// Only producers are fenced, but in an Interlok adapter any service or error handler may have had an effect too. So
	// the message of an adapter always counts as possibly published.
	ofAdapter := adapterID.MatchString(m.ID)
	e.Unsettled = ofAdapter || m.Unsettled()

	for _, s := range m.Steps {
		if s.Kind != codec.Producer {
			continue
		}

		has := func(mark string) bool { return strings.HasSuffix(s.Name, mark) && ofAdapter }
		completed := s.Phase == codec.StepCompleted
		repeats := has(markRepeated) || has(markUnknown)
		if completed && !has(markUnknown) && !slices.Contains(e.Published, s.Name) {
			e.Published = append(e.Published, s.Name)
		}
		if (repeats || !completed) && !slices.Contains(e.Doubt, s.Name) {
			e.Doubt = append(e.Doubt, s.Name)
		}
	}
}
