package httphook

import (
	"net/http"
	"time"
)

// This file recognises the writers of frameworks that behave unlike the server's, without importing the frameworks.

// ginWriter is gin.ResponseWriter. Its WriteHeader only stores a status, and the headers can still change afterwards.
// Gin's handlers can also bypass the recorder, as AbortWithStatus does. Therefore Gin's writer, and not the recorder,
// keeps the status until the body begins.
type ginWriter interface {
	http.ResponseWriter
	WriteHeaderNow()
	Status() int
	Written() bool
}

// echoWriter matches *echo.Response. Once a handler has begun its response, Echo writes no error, even if the recorder
// has discarded that response after a panic. The client would get 200, so the recorder writes the status 500 itself.
type echoWriter interface {
	Before(func())
	After(func())
}

// outcome returns the status that the handler has chosen, or 0 if it has chosen none.
func (rec *recorder) outcome() int {
	if rec.status != 0 || rec.gin == nil {
		return rec.status
	}

	// Gin's writer reports 200 by default, so that status counts only if the handler has set it or has written.
	if rec.ginStatus || rec.gin.Written() || rec.gin.Status() != http.StatusOK {
		return rec.gin.Status()
	}
	return 0
}

// responseHeader returns the headers of a response whose handler has chosen a status.
func (rec *recorder) responseHeader() http.Header {
	if !rec.held { // The body has not begun, so the status and the headers are still in Gin's writer.
		return rec.Header()
	}
	return rec.header
}

// isBypassed reports whether the handler has written its body to Gin's writer instead of the recorder.
func (rec *recorder) isBypassed() bool {
	if rec.held || rec.gin == nil {
		return false
	}
	return rec.gin.Written() && rec.outcome() != http.StatusNoContent
}

// abort panics, which is the only way for a handler to send no response.
func (rec *recorder) abort() {
	if rec.gin != nil { // Gin's Recovery ends that panic and sends the stored status, so make the connection fail
		rec.gin.WriteHeader(http.StatusServiceUnavailable)
		// If the deadline cannot be set, the caller at least gets that status.
		_ = http.NewResponseController(rec.gin).SetWriteDeadline(time.Unix(1, 0))
	}
	panic(http.ErrAbortHandler)
}
