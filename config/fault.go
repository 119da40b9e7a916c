package config

import (
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
)

// Fault is one thing that is wrong with the settings.
type Fault struct {
	Place   string `json:"place"`   // "FILE:LINE", "environment", "--set" or "default"
	Key     string `json:"key"`     // key or variable as written at Place; quoted and shortened if it is long or not printable
	Wrong   string `json:"wrong"`   // what is wrong
	Instead string `json:"instead"` // what to write instead

	accepted bool // whether the fault is only a warning, and the value is used all the same
}

// Error returns "PLACE: KEY: what is wrong; what to write instead".
func (f Fault) Error() string {
	text := f.Place + ": "
	if f.Key != "" {
		text += f.Key + ": "
	}
	if f.Instead == "" {
		return text + f.Wrong
	}
	return text + f.Wrong + "; " + f.Instead
}

// Faults lists everything that is wrong with the settings. An error of this type has at least one fault.
type Faults []Fault

// Error returns the text of all faults, one per line.
func (fs Faults) Error() string {
	lines := make([]string, len(fs))
	for i, f := range fs {
		lines[i] = f.Error()
	}
	return strings.Join(lines, "\n")
}

// Unwrap returns the single faults, for [errors.As].
func (fs Faults) Unwrap() []error {
	errs := make([]error, len(fs))
	for i, f := range fs {
		errs[i] = f
	}
	return errs
}

// complain creates a Fault. The caller fills in its Place and Key.
func complain(instead, wrong string, args ...any) *Fault {
	return &Fault{Wrong: escape.Text(fmt.Sprintf(wrong, args...), ""), Instead: escape.Text(instead, "")}
}

// accept returns a Fault that is only a warning, so the value is still used. It is for questionable values
// that the Java implementation accepts.
func accept(instead, wrong string, args ...any) *Fault {
	f := complain(instead, wrong, args...)
	f.accepted = true
	return f
}

// quoteKey formats a key for an error message. It quotes and shortens the key only if it is long or not
// printable.
func quoteKey(k string) string {
	if len(k) <= maxGuessLen && escape.Text(k, "") == k {
		return k
	}
	return quote(k)
}

// quote returns a value in quotes for an error message, and shortens a long one.
func quote(v string) string {
	const most = 60
	if len(v) > most {
		v = strings.ToValidUTF8(v[:most], "") + "…"
	}
	return fmt.Sprintf("%q", v)
}
