package httphook_test

import (
	"context"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func TestRehearsalDoesNotWarnOfTheTransport(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	p := profilertest.Rehearse(t)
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
	if err != nil || strings.Contains(logged.String(), "WARN") {
		t.Errorf("got the error %v and the log %q, want neither an error nor a warning", err, &logged)
	}
}
