package adminclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Report sends steps to the instance, which records them in order; see [adminserver.Steps]. After an error, the
// answer's Taken field counts the recorded steps, and the rest may be sent again. timeout limits the wait for
// commits. Zero selects the instance's default.
func (c *Client) Report(ctx context.Context, timeout time.Duration, steps ...admin.Step) (admin.StepsAnswer, error) {
	for i, s := range steps {
		// Reject invalid UTF-8 here, because encoding/json would replace it without an error.
		for _, text := range []string{s.ID, s.Step, s.Instance, s.Error, s.Payload} {
			if !utf8.ValidString(text) {
				return admin.StepsAnswer{}, admin.Usage(fmt.Sprintf("steps[%d]: %.64q is not UTF-8", i, text),
					"a payload is set with SetPayload")
			}
		}
	}

	path := withQuery("/v1/steps", "timeoutMs", timeoutMs(timeout))
	body := append([]admin.Step{}, steps...) // without steps this is [], not null
	answer, err := call[admin.StepsAnswer](ctx, c, http.MethodPost, path, body)
	if e, ok := errors.AsType[*admin.Error](err); ok {
		answer.Taken = e.Taken
	}
	return answer, err
}
