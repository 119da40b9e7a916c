package admin

import (
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// The jar for Interlok appends one of these marks to the name of each step that the next adapter will repeat.
const (
	markRepeated = "*" // a publish that the jar cannot leave out
	markUnknown  = "?" // a service that may have had an effect; the jar cannot find out
)

// adapterID matches the ids that the jar makes. The marks mean nothing in the messages of other programs.
var adapterID = regexp.MustCompile(`~[0-9a-f]{8}\.[0-9a-z]{8}(/|$)`)

// addPublishes lists the steps of m that have published it in e.Published, and those that may have, or will be
// repeated, in e.Doubt.
func (e *CacheEntry) addPublishes(m *mirror.Message) {
	// Any service or error handler of an adapter may have had an effect, and only producers are fenced.
	ofAdapter := adapterID.MatchString(m.ID)
	e.unsettled = ofAdapter || m.Unsettled()

	for _, s := range m.Steps {
		if !s.Publish() {
			continue
		}

		has := func(mark string) bool { return strings.HasSuffix(s.Name, mark) && ofAdapter }
		completed := s.Phase == profiler.Completed
		repeats := has(markRepeated) || has(markUnknown)
		if completed && !has(markUnknown) && !slices.Contains(e.Published, s.Name) {
			e.Published = append(e.Published, s.Name)
		}
		if (repeats || !completed) && !slices.Contains(e.Doubt, s.Name) {
			e.Doubt = append(e.Doubt, s.Name)
		}
	}
}
