package flow

import (
	"errors"
	"io"
	"testing"
	"time"
)

func TestRetryAfterKeepsItsErrorAndRoundsUp(t *testing.T) {
	for d, want := range map[time.Duration]int64{
		-time.Hour:      0,
		0:               0,
		time.Nanosecond: 1,
		time.Second:     1000,
		Forever:         Forever.Milliseconds() + 1,
	} {
		err := RetryAfter(io.EOF, d)
		if got := reportOf(nil, err); got.Ms != want || got.Error != "EOF" || !errors.Is(err, io.EOF) {
			t.Errorf("a pause of %v is reported as %d ms with %q, want %d ms with EOF", d, got.Ms, got.Error, want)
		}
	}
}

// The pause is 0 if a refusal has no header Retry-After, as with the defaults of nginx.
func TestRetryAfterFailsTheTryEvenWithoutAnError(t *testing.T) {
	for _, d := range []time.Duration{0, time.Second} {
		if got := reportOf(nil, RetryAfter(nil, d)); got.Error == "" || got.Ms != d.Milliseconds() {
			t.Errorf("RetryAfter(nil, %v) is reported as %q with %d ms, want a failure", d, got.Op, got.Ms)
		}
	}
}
