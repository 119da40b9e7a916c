package cache

import "fmt"

// detailedError is an error that the API of an instance shows to an operator, who needs it without this package's name.
type detailedError struct {
	detail string
	kind   error // the more general error that this one wraps, or nil
}

// detailedf returns a detailedError that wraps kind, which may be nil.
func detailedf(kind error, format string, args ...any) error {
	return &detailedError{detail: fmt.Sprintf(format, args...), kind: kind}
}

func (e *detailedError) Error() string { return "cache: " + e.detail }
func (e *detailedError) Unwrap() error { return e.kind }

// Detail returns the text of the error without the name of this package.
func (e *detailedError) Detail() string { return e.detail }
