package httphook

import (
	"context"
	"io"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/report"
)

// watch returns a copy of r for the handler, with a context that is derived from ctx. That context records whether the
// handler can have noticed that the request was cancelled. A handler that cannot have noticed, and writes nothing, has
// not given up: it relies on the server's default status, 200.
func watch(ctx context.Context, r *http.Request) (*http.Request, *report.Watch) {
	watched := report.NewWatch(ctx)
	r = r.WithContext(watched)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = watchedBody{r.Body, watched}
	}
	return r, watched
}

// watchedBody is the body of a request or response. It reports to the watch if reading fails, as it does when the
// caller disconnects.
type watchedBody struct {
	io.ReadCloser
	watch *report.Watch
}

func (b watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		b.watch.Note()
	}
	return n, err
}
