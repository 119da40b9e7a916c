// Package apitest calls those routes of an instance's API that only the programs of users call, and for which package
// adminclient therefore has no method.
package apitest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// Report posts steps, which the instance records in order. After an error, the answer's Taken counts the recorded
// steps. timeout limits the wait for commits, and 0 selects the instance's default.
func Report(
	ctx context.Context, c *adminclient.Client, timeout time.Duration, steps ...admin.Step,
) (admin.StepsAnswer, error) {
	query := url.Values{}
	if timeout > 0 {
		query.Set("timeoutMs", fmt.Sprint(timeout.Milliseconds()))
	}
	body, _ := json.Marshal(append([]admin.Step{}, steps...)) // Steps have only text and numbers.

	answer, err := call[admin.StepsAnswer](ctx, c, http.MethodPost, "/v1/steps?"+query.Encode(), body)
	if e, ok := errors.AsType[*admin.Error](err); ok {
		answer.Taken = e.Taken
	}
	return answer, err
}

// InFlight returns one page of the default cache's entries in flight. Of q it uses only After, Prefix and OlderMs.
func InFlight(ctx context.Context, c *adminclient.Client, q admin.CacheQuery) (admin.CachePage, error) {
	after, encoding := admin.EncodeKey(q.After)
	query := url.Values{}
	for name, value := range map[string]string{"after": after, "afterEncoding": encoding, "prefix": q.Prefix} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if q.OlderMs > 0 {
		query.Set("olderMs", fmt.Sprint(q.OlderMs))
	}
	return call[admin.CachePage](ctx, c, http.MethodGet, "/v1/in-flight?"+query.Encode(), nil)
}

func call[T any](ctx context.Context, c *adminclient.Client, method, path string, body []byte) (answer T, _ error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://instance"+path, bytes.NewReader(body))
	if err != nil {
		return answer, err
	}
	req.Header.Set("Content-Type", "application/json")

	err = c.Send(req, func(r io.Reader) error { return json.NewDecoder(r).Decode(&answer) })
	return answer, err
}
