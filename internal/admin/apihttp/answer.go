package apihttp

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// WriteTimeout is the time limit for sending an answer, or one event of a stream.
const WriteTimeout = 10 * time.Second

// Handler answers one request. It returns either bytes, or a value to be sent as JSON, or nil if it has already written
// the answer.
type Handler func(http.ResponseWriter, *http.Request) (answer any, err error)

// Answer returns an HTTP handler that sends what h returns. An error is sent as an [admin.Problem].
func Answer(log zerolog.Logger, h Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		answer, err := Call(r.Context(), log, r.URL.Path, func() (any, error) { return h(w, r) })
		if b, raw := answer.([]byte); err == nil && raw {
			WriteBytes(w, http.StatusOK, "application/octet-stream", b)
		} else if err == nil && answer != nil {
			err = WriteJSON(w, http.StatusOK, "application/json", answer)
		}
		if err != nil {
			WriteProblem(w, err)
		}
	}
}

// Call carries out the request to a path by calling serve. It turns a panic, and the end of the request's context, into
// errors of the API.
func Call(ctx context.Context, log zerolog.Logger, path string, serve func() (any, error)) (answer any, err error) {
	defer func() {
		if v := recover(); v != nil {
			log.Error().Interface("panic", v).Str("path", path).Msg("admin request failed")
			err = &admin.Error{
				Kind:   admin.KindInternal,
				Detail: "an internal error of interlok-ha; its log has the details",
			}
		}
	}()

	// The context also ends if the client hangs up, but then nobody reads the answer.
	answer, err = serve()
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		err = &admin.Error{
			Kind:   admin.KindUnavailable,
			Detail: "the instance is stopping; the request may have been carried out nevertheless",
			Err:    err,
		}
	}
	return answer, err
}

// WriteProblem sends an error as an [admin.Problem].
func WriteProblem(w http.ResponseWriter, err error) {
	p := ProblemOf(err)
	if p.Kind == admin.KindBusy || p.Kind == admin.KindFull {
		w.Header().Set("Retry-After", "1")
	}
	_ = WriteJSON(w, p.Status, "application/problem+json", p) // A Problem has only text and numbers.
}

// WriteJSON sends v with a status code and a content type.
func WriteJSON(w http.ResponseWriter, code int, kind string, v any) error {
	b, err := json.Marshal(v)
	if err == nil {
		WriteBytes(w, code, kind, append(b, '\n'))
	}
	return err
}

// WriteBytes sends b with a status code and a content type.
func WriteBytes(w http.ResponseWriter, code int, kind string, b []byte) {
	h := w.Header()
	h.Set("Content-Type", kind)
	h.Set("Content-Length", strconv.Itoa(len(b)))
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(WriteTimeout))
	w.WriteHeader(code)
	_, _ = w.Write(b) // fails only if the caller has hung up
}
