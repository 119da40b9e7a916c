package workflows

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// A header such as X-RateLimit-Reset has the seconds since 1970. Such a pause counts as endless, so Wakes is nil.
func TestEndlessPauseIsTracedToRetryAfter(t *testing.T) {
	m := admin.Message{State: admin.MessageRunning, Phase: flowapi.Retrying}
	if got := runAdvice(&m, false, nil); !strings.Contains(got, "RetryAfter") {
		t.Errorf("the advice is %q, want one that names RetryAfter", got)
	}
}
