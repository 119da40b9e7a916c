package httphook

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
)

// watchedContext is the context of a request. It records whether the handler can have noticed that the request was
// cancelled. If it cannot, a handler that writes nothing has not given up, but leaves the status 200 to the server.
type watchedContext struct {
	context.Context
	noticed atomic.Bool
}

// watch returns a copy of r for the handler, with a context that is derived from ctx.
func watch(ctx context.Context, r *http.Request) (*http.Request, *watchedContext) {
	watched := &watchedContext{Context: ctx}
	r = r.WithContext(watched)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = watchedBody{r.Body, &watched.noticed}
	}
	return r, watched
}

func (c *watchedContext) Done() <-chan struct{} {
	c.noticed.Store(true)
	return c.Context.Done()
}

func (c *watchedContext) Err() error {
	err := c.Context.Err()
	if err != nil {
		c.noticed.Store(true)
	}
	return err
}

// watchedBody is the body of a request, which fails if the caller leaves before it is sent.
type watchedBody struct {
	io.ReadCloser
	noticed *atomic.Bool
}

func (b watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		b.noticed.Store(true)
	}
	return n, err
}
