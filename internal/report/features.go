package report

import (
	"slices"
	"strings"
	"time"
)

// FeaturesHeader is the header in which an instance lists, with commas between them, what it accepts beyond the
// reports of 0.4.0. PROTOCOL.md §12.1 describes it.
const FeaturesHeader = "Interlok-Ha-Features"

// FeatureTook is the name of the field tookUs in that list.
const FeatureTook = "tookUs"

// MaxTook is the longest time that a report can have.
const MaxTook = 365 * 24 * time.Hour

// features is the list of an instance. That of 0.4.0 or an earlier release is empty.
type features []string

func featuresOf(h header) features {
	return strings.FieldsFunc(h.fields[strings.ToLower(FeaturesHeader)], func(r rune) bool {
		return r == ',' || r == ' ' || r == '\t'
	})
}

func (f features) has(name string) bool { return slices.Contains(f, name) }

// fit returns the event without what the instance would reject.
func (f features) fit(e Event) Event {
	if e.Took != 0 && !f.has(FeatureTook) {
		e.Took = 0
	}
	return e
}

// tookUs returns the event's time as it is sent.
func (e *Event) tookUs() int64 { return min(e.Took, MaxTook).Round(time.Microsecond).Microseconds() }
