package httphook

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file passes a response to Options.Failed. The middleware knows nothing about the format of that response.

// unjudgedInterval is the least time between two lines in the log about a response that Options.Failed cannot judge.
const unjudgedInterval = time.Minute

var (
	errDeclaredFailure = error(&call.Failure{
		Reason: record.DeclaredFailure,
		Text:   "the response describes a failure, according to Options.Failed",
	})

	errBodyBypassed = errors.New("the handler has written it directly to Gin's writer; " +
		"put the middleware around the engine")
)

// judge returns an error if Options.Failed classifies the response as a failure, or cannot get it. It is called for a
// response that would otherwise mark its request as done.
func (m *middleware) judge(req *request, rec *recorder) error {
	if m.Failed == nil {
		return nil
	}

	header, body, err := rec.plainResponse()
	if err != nil {
		if omitted, isDue := m.unjudged.admit(); isDue {
			slog.Error("httphook: a request is not done, because Options.Failed cannot get its response",
				"workflow", m.step.Name(), "id", req.id, "reason", err, "omitted", omitted)
		}
		return fmt.Errorf("pass the response to Options.Failed: %w", err)
	}

	if m.Failed(header, body) {
		return errDeclaredFailure
	}
	return nil
}

// plainResponse returns a copy of the response's header, and its body without compression.
func (rec *recorder) plainResponse() (http.Header, []byte, error) {
	if rec.isBypassed() {
		return nil, nil, errBodyBypassed
	}

	body, err := inflateBody(rec.body, rec.bodyEncoding())
	if err != nil {
		return nil, nil, fmt.Errorf("%w; compress outside the middleware", err)
	}

	header := rec.responseHeader().Clone()
	header.Del("Content-Encoding")
	header.Del("Content-Length")
	return header, body, nil
}

// logRate limits a log message to once in each unjudgedInterval.
type logRate struct {
	// mu guards the fields below.
	mu sync.Mutex
	// latest is when the message was last logged, and omitted counts how often it was suppressed since then.
	latest  time.Time
	omitted int
}

// admit reports whether the message may be logged now. If so, it also returns how often the message was suppressed
// since it was last logged.
func (l *logRate) admit() (omitted int, isDue bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.latest) < unjudgedInterval {
		l.omitted++
		return 0, false
	}

	omitted = l.omitted
	l.omitted = 0
	l.latest = time.Now()
	return omitted, true
}
