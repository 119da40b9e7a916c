package adminclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// ErrClosed says that the instance has closed a connection without an answer.
var ErrClosed = errors.New("the instance has closed the connection")

// OpenStream greets the instance on the socket at path as a library, and upgrades a request to the route to a stream.
func OpenStream(ctx context.Context, path, route, protocol string) (io.ReadWriteCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://instance"+route, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot build the request: %w", err)
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", protocol)

	resp, err := sendAnnounced(new(stream.Greeting), New(path).http, req)
	if refusal := versionRefusal(err); refusal != nil {
		return nil, refusal
	}
	if err != nil {
		return nil, NoAnswer(path, err)
	}

	conn, isWritable := resp.Body.(io.ReadWriteCloser)
	if resp.StatusCode == http.StatusSwitchingProtocols && isWritable {
		return conn, nil
	}

	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if len(body) == 0 { // An instance that is stopping sends an empty answer.
		return nil, NoAnswer(path, ErrClosed)
	}
	return nil, DecodeProblem(body, "the instance answered "+resp.Status)
}

// DecodeProblem returns the error in the JSON of a problem. It has the given detail if that cannot be decoded.
func DecodeProblem(text []byte, detail string) error {
	p := admin.Problem{Kind: admin.KindInternal, Detail: detail}
	_ = json.Unmarshal(text, &p)
	return errorOf(p, nil)
}

// NoAnswer returns the error of a call on a stream that has received no answer from the socket at path.
func NoAnswer(path string, err error) error {
	detail := fmt.Sprintf("no answer on %s: %v", path, admin.Cause(err))
	return &admin.Error{Kind: admin.KindNotReached, Detail: detail, Err: err}
}
