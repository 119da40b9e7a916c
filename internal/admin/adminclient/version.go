package adminclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// greet returns an error if the instance behind client does not answer, or does not work with this program.
func greet(ctx context.Context, greeting *stream.Greeting, client *http.Client) error {
	return greeting.Check(func(path string) (stream.Response, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://instance"+path, nil)
		if err != nil {
			return stream.Response{}, err
		}
		admin.AnnounceRelease(req.Header)

		resp, err := client.Do(req)
		if err != nil {
			return stream.Response{}, err
		}
		defer resp.Body.Close()

		body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
		return stream.Response{
			Status:  resp.StatusCode,
			Version: resp.Header.Get(stream.VersionHeader),
			Level:   resp.Header.Get(stream.LevelHeader),
			Body:    body,
		}, err
	})
}

// sendAnnounced sends a request with the release of this program, once the instance has passed the greeting. The status
// needs no greeting, so that an operator can see what an instance that is too old is doing.
func sendAnnounced(greeting *stream.Greeting, client *http.Client, req *http.Request) (*http.Response, error) {
	if req.URL.Path != "/v1/status" {
		if err := greet(req.Context(), greeting, client); err != nil {
			return nil, err
		}
	}

	admin.AnnounceRelease(req.Header)
	return client.Do(req)
}

// versionRefusal returns the error for the caller if sendAnnounced has failed because of a version, and otherwise nil.
func versionRefusal(err error) error {
	if refusal, ok := errors.AsType[stream.VersionError](err); ok {
		return &admin.Error{Kind: admin.KindRefused, Detail: refusal.Error(), Err: refusal}
	}
	return nil
}

// errorOf returns the error that an instance has sent with this header. If an instance of a lower level does not know
// a part of the request, the error names both versions.
func errorOf(p admin.Problem, h http.Header) *admin.Error {
	isOlder := stream.IsBelow(h.Get(stream.LevelHeader), release.Level)
	if p.State != admin.StateUnsupported || !isOlder {
		return &admin.Error{Kind: p.Kind, Detail: p.Detail, Mend: p.Mend, State: p.State}
	}

	// The original kind could mean that a key or a run does not exist.
	version := h.Get(stream.VersionHeader)
	return &admin.Error{
		Kind: admin.KindRefused,
		Detail: fmt.Sprintf("the instance has interlok-ha %s, which lacks what this program of %s has requested (%s); "+
			"upgrade interlok-ha on every machine, and restart it", version, release.Version, p.Detail),
	}
}
