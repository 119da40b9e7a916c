package shell

import (
	"errors"
	"strings"
)

// Errorf returns an error with commands in its text, for code that does not know its cluster. The text is that of a
// first cluster until the error has passed through [Target.Aim]. The verb %w wraps an error as usual.
func Errorf(format string, args ...any) error { return &advice{Textf(format, args...)} }

// advice is an error that advises a command.
type advice struct{ text Text }

func (a *advice) Error() string { return a.printFor(Target{}).Error() }
func (a *advice) Unwrap() error { return a.printFor(Target{}) }

func (a *advice) printFor(t Target) error { return t.Errorf(a.text.format, a.text.args...) }

// Aim returns an error whose commands act on this target, if err is from [Errorf] or wraps such an error. It returns
// any other error as it is, and also one that is aimed already.
func (t Target) Aim(err error) error {
	a, ok := errors.AsType[*advice](err)
	_, isAimed := errors.AsType[aimedError](err)
	if !ok || isAimed || t == (Target{}) {
		return err
	}

	// A wrapper has copied the text of the error into its own.
	return aimedError{strings.Replace(err.Error(), a.Error(), a.printFor(t).Error(), 1), err}
}

// aimedError is an error with another text.
type aimedError struct {
	text string
	err  error
}

func (e aimedError) Error() string { return e.text }
func (e aimedError) Unwrap() error { return e.err }
