package apierror

import "errors"

// detailed is an error of package cache that has a text for operators.
type detailed interface {
	error
	Detail() string
}

// DetailOfCache returns the text for operators of an error of package cache, or else the error's own text.
func DetailOfCache(err error) string {
	if e, ok := errors.AsType[detailed](err); ok {
		return e.Detail()
	}
	return err.Error()
}
