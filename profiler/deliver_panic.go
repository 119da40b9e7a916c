package profiler

import "fmt"

// panicError describes a panic that goes on after it was recorded. It matches errNoReturn.
type panicError struct{ text string }

func (e panicError) Error() string { return "panic: " + e.text }

func (panicError) Is(target error) bool { return target == errNoReturn }

// notePanic has to be deferred. During a panic it sets *err to the panic's text, for the functions that were deferred
// earlier. The panic then goes on with its value, and its stack still has the place where it began.
func notePanic(err *error) {
	if v := recover(); v != nil {
		*err = panicError{fmt.Sprint(v)}
		panic(v)
	}
}
