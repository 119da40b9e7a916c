package record

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// These limits apply to the trace of one message.
const (
	AllTimings   = 32  // number of the steps up to which all times are kept
	MaxTimings   = 100 // number of the steps whose times are kept as extremes; see [Trace.Thin]
	MaxLabels    = 8   // number of its labels
	MaxLabelText = 100 // bytes of a label's name, and of its value
)

// Trace has the labels of a message, and the times of its steps. It is only for operators, so the store drops old
// traces when memory is short.
type Trace struct {
	Labels []Label
	// LabelsDropped says that the store has dropped labels of this message, so that a search may miss it.
	LabelsDropped bool
	// Timings lists the steps and effects in the order of their start, and Omits says which are missing.
	Timings []Timing
	Omits   Omission
}

// Label is a name and a value by which an operator finds a message.
type Label struct{ Name, Value string }

// Check returns an error if the label cannot be stored, or cannot be written as NAME=VALUE.
func (l Label) Check() error {
	isText := func(s string) bool { return len(s) <= MaxLabelText && utf8.ValidString(s) }
	switch {
	case l.Name == "" || strings.Contains(l.Name, "=") || !isText(l.Name):
		return fmt.Errorf(`the name of the label %.64q must be UTF-8 of 1 to %d bytes, without "="`,
			l.Name, MaxLabelText)
	case !isText(l.Value):
		return fmt.Errorf("the value of the label %q must be UTF-8 of at most %d bytes", l.Name, MaxLabelText)
	}
	return nil
}

// SetLabel adds a label, or replaces the value of the one with its name. It returns an error if it leaves the label
// out, because that is invalid or beyond [MaxLabels].
func (t *Trace) SetLabel(l Label) error {
	if err := l.Check(); err != nil {
		return err
	}

	switch i := slices.IndexFunc(t.Labels, func(known Label) bool { return known.Name == l.Name }); {
	case i >= 0:
		t.Labels[i] = l
	case len(t.Labels) < MaxLabels:
		t.Labels = append(t.Labels, l)
	default:
		return fmt.Errorf("the label %q is beyond the %d labels that a message keeps", l.Name, MaxLabels)
	}
	return nil
}

// Timing says when one step or effect has run.
type Timing struct {
	// ID is the id of an effect, and otherwise empty.
	Name, ID string
	// Outcome is Completed, Failed or Permanent. It is empty if the step runs, or was cut off.
	Outcome Outcome
	// Began is in µs since 1970, by the clock of the attempt's master. Took is in µs, and 0 if it is not known.
	Began, Took int64
	Attempt     uint32

	// BeginCall and EndCall number the starts and ends within an attempt in progress, from 1. They are not stored.
	BeginCall, EndCall uint32
}

// Clone returns a trace that shares no memory with t.
func (t Trace) Clone() Trace {
	t.Labels = slices.Clone(t.Labels)
	t.Timings = slices.Clone(t.Timings)
	return t
}
