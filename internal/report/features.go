package report

import (
	"slices"
	"strings"
)

// FeaturesHeader is the header in which an instance lists, with commas between them, what it accepts beyond the
// reports of 0.4.0. PROTOCOL.md §12.1 describes it.
const FeaturesHeader = "Interlok-Ha-Features"

// features lists the features of an instance. The list is empty for 0.4.0 and earlier releases.
type features []string

func featuresOf(h header) features {
	return strings.FieldsFunc(h.fields[strings.ToLower(FeaturesHeader)], func(r rune) bool {
		return r == ',' || r == ' ' || r == '\t'
	})
}

func (f features) has(name string) bool { return slices.Contains(f, name) }
