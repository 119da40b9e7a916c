package flow

import (
	"errors"
	"time"
)

// RetryAfter marks the error of a step, so that the next try waits for at least d, as a busy receiver may have asked:
//
//	if resp.StatusCode == http.StatusTooManyRequests {
//		return "", flow.RetryAfter(errors.New(resp.Status), time.Duration(seconds)*time.Second)
//	}
//
// The pause survives a takeover, and is never shorter than that of [Backoff]. The try counts towards [Attempts], and
// the next one has the same [Key].
//
// The result is an error even if err is nil, because an HTTP client returns no error for a refused request. So call
// RetryAfter only when the step has to be tried again.
func RetryAfter(err error, d time.Duration) error {
	if err == nil {
		err = errAnotherTry
	}
	return retryAfterError{error: err, pause: d}
}

// errAnotherTry stands in for a nil error that was passed to [RetryAfter].
var errAnotherTry = errors.New("the step has called flow.RetryAfter, which always asks for another try")

// retryAfterError is an error with the least pause before the next try.
type retryAfterError struct {
	error
	pause time.Duration
}

func (e retryAfterError) Unwrap() error { return e.error }

// pauseMs returns the pause with which [RetryAfter] has marked an error, rounded up to milliseconds, or 0.
func pauseMs(err error) int64 {
	marked, _ := errors.AsType[retryAfterError](err)
	if marked.pause <= 0 {
		return 0
	}
	return (marked.pause - 1).Milliseconds() + 1
}
