package httphook

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// This file passes a response to Options.Failed. The middleware knows nothing about the format of that response.

const (
	// maxJudgedBody is the size of the largest body that is passed to Options.Failed, measured after decompression.
	maxJudgedBody = 16 << 20
	// unjudgedInterval is the least time between two warnings that a response could not be passed to Options.Failed.
	unjudgedInterval = time.Minute
)

var (
	errDeclaredFailure = errors.New(ledger.DeclaredError)

	errBodyTooLarge = fmt.Errorf("its body exceeds %d MiB; send less", maxJudgedBody>>20)
	errBodyBypassed = errors.New("the handler has written it directly to Gin's writer; " +
		"put the middleware around the engine")
)

// isDeclaredFailure reports whether Options.Failed classifies the response as a failure. It is called for a response
// that would otherwise mark its request as done.
func (m *middleware) isDeclaredFailure(req *request, rec *recorder) bool {
	if m.Failed == nil {
		return false
	}

	header, body, err := rec.plainResponse()
	if err == nil {
		return m.Failed(header, body)
	}

	if omitted, isDue := m.unjudged.admit(); isDue {
		slog.Warn("httphook: Options.Failed cannot get a response, so only its status counts",
			"workflow", m.step.Name(), "id", req.id, "reason", err, "omitted", omitted)
	}
	return false
}

// plainResponse returns a copy of the response's header, and its body without compression.
func (rec *recorder) plainResponse() (http.Header, []byte, error) {
	if rec.isBypassed() {
		return nil, nil, errBodyBypassed
	}

	body, err := inflateBody(rec.body, rec.bodyEncoding())
	if err != nil {
		return nil, nil, err
	}
	if len(body) > maxJudgedBody {
		return nil, nil, errBodyTooLarge
	}

	header := rec.responseHeader().Clone()
	header.Del("Content-Encoding")
	header.Del("Content-Length")
	return header, body, nil
}

// inflateBody decompresses a body according to its Content-Encoding. It returns at most maxJudgedBody+1 bytes, which is
// enough for the caller to see that the body is too large.
func inflateBody(body []byte, encoding string) ([]byte, error) {
	if !isEncoded(encoding) || len(body) == 0 {
		return body, nil
	}

	var plain io.Reader
	var err error
	switch strings.ToLower(encoding) {
	case "gzip", "x-gzip":
		plain, err = gzip.NewReader(bytes.NewReader(body))
	case "deflate":
		plain, err = zlib.NewReader(bytes.NewReader(body))
	default:
		err = errors.ErrUnsupported
	}

	if err == nil {
		body, err = io.ReadAll(io.LimitReader(plain, maxJudgedBody+1))
	}
	if err != nil {
		return nil, fmt.Errorf("decode its body as %.32q: %w; compress outside the middleware", encoding, err)
	}
	return body, nil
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
