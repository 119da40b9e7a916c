package httphook_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// A sender cannot tell a read from a write, so it needs no effect around it.
func TestNoEffectIsNeededAroundTheTransport(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	p, _ := profilertest.New(t)
	client := http.Client{Transport: httphook.Transport(p.Producer("prices"), nil)}

	err := p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL, http.NoBody)
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
	if err != nil {
		t.Error(err)
	}
}
