// Package failure has the errors that the packages flow and profiler share, so that each recognises those of the other.
package failure

import (
	"errors"
	"reflect"
	"slices"
	"strings"
)

// Permanent marks an error as one that a retry would not fix. It returns nil for nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanent{err}
}

type permanent struct{ error }

func (p permanent) Unwrap() error { return p.error }

// IsPermanent reports whether err, or an error that it wraps, was marked by [Permanent].
func IsPermanent(err error) bool {
	_, ok := errors.AsType[permanent](err)
	return ok
}

// WrapsUnmarked reports whether err is target, or wraps it without a mark of [Permanent] between them. For a target
// that cannot be compared, the same type is enough.
func WrapsUnmarked(err, target error) bool {
	sameType := reflect.TypeOf(err) == reflect.TypeOf(target)
	if sameType && (!reflect.ValueOf(target).Comparable() || any(err) == any(target)) {
		return true
	}

	switch e := err.(type) { //nolint:errorlint // it visits each error of the tree
	case permanent:
		return false
	case interface{ Unwrap() error }:
		return WrapsUnmarked(e.Unwrap(), target)
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), func(part error) bool { return WrapsUnmarked(part, target) })
	}
	return false
}

// Stored is an error of which only the text was stored.
type Stored string

func (e Stored) Error() string { return string(e) }

// Is compares texts, so that errors.Is finds a sentinel error, also one that was wrapped in the usual way.
func (e Stored) Is(target error) bool {
	return target != nil && strings.Contains(": "+string(e)+": ", ": "+target.Error()+": ")
}
