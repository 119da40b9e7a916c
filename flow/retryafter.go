package flow

import (
	"errors"
	"log/slog"
	"sync"
	"time"
)

// RetryAfter marks the error of a step, so that the next try waits for at least d, as a busy receiver may have asked:
//
//	if resp.StatusCode == http.StatusTooManyRequests {
//		return "", flow.RetryAfter(errors.New(resp.Status), time.Duration(seconds)*time.Second)
//	}
//
// The pause survives a takeover, and is never shorter than that of [Backoff]. The try counts towards [Attempts], and
// the next one has the same [Key]. Like [Permanent], RetryAfter returns nil for nil, so the step then succeeds.
func RetryAfter(err error, d time.Duration) error {
	if err != nil {
		return retryAfterError{error: err, pause: d}
	}

	if d > 0 {
		warnOfNilError()
	}
	return nil
}

// warnOfNilError points out an easy mistake: an HTTP client returns no error for a response that refuses the request.
var warnOfNilError = sync.OnceFunc(func() {
	slog.Warn("flow: RetryAfter was called with a nil error, so the step succeeds and is not tried again; " +
		"for a refused request, pass an error such as errors.New(resp.Status)")
})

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
