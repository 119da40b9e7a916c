package stream

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
)

// answerTimeout is the timeout for a request to the interlok-ha instance. It is longer than the instance may
// take to permit a step.
const answerTimeout = 15 * time.Second

// maxBody is the largest response that is read, in bytes.
const maxBody = 256 << 20

// reply is the instance's answer to a request.
type reply struct {
	Response
	retryAfter time.Duration // retryAfter is the time to wait before the next try.
}

// result has the fields of an error response.
type result struct {
	Kind, State, Detail string
	Mend                string // the remedy that the instance suggests
}

// parseResult decodes a result. A field that it cannot decode stays zero.
func parseResult(text []byte) (r result) {
	_ = json.Unmarshal(text, &r)
	return r
}

// problem returns the error that r describes. It has the given detail if r has none.
func (r result) problem(detail string) *Error {
	e := &Error{Kind: r.Kind, State: r.State, Detail: cmp.Or(r.Detail, detail)}
	if r.Mend != "" {
		e.Detail += "; " + r.Mend
	}
	return e
}

// problem returns the error of a reply whose status is not 200.
func (a reply) problem() *Error { return parseResult(a.Body).problem("HTTP " + strconv.Itoa(a.Status)) }

// client sends HTTP requests to interlok-ha over one connection. It implements HTTP itself, because importing net
// would at least double the size of a small program.
type client struct {
	conn *os.File
	read *bufio.Reader
}

// Get requests a path of the API on a connection of its own, and returns the body of the response.
func Get(ctx context.Context, socket, path string) ([]byte, error) {
	if err := Greet(ctx, socket); err != nil {
		return nil, err
	}

	conn, err := dial(socket)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	c := client{conn: conn, read: bufio.NewReader(conn)}
	response, err := c.get(path)
	for err == nil && response.Status == 429 { // the instance makes only a few lists at a time
		select {
		case <-time.After(response.retryAfter):
		case <-ctx.Done():
		}
		response, err = c.get(path)
	}

	switch {
	case err != nil:
		return nil, cmp.Or(ctx.Err(), err)
	case response.Status != 200:
		return nil, response.problem()
	}
	return response.Body, nil
}

// get sends one request and reads its response.
func (c *client) get(path string) (reply, error) {
	request := "GET " + path + " HTTP/1.1\r\nHost: interlok-ha\r\n" + Announcement + "\r\n"
	if _, err := c.conn.WriteString(request); err != nil {
		return reply{}, err
	}
	return c.readResponse()
}

// readResponse reads the HTTP response of the instance. Its header must contain a Content-Length.
func (c *client) readResponse() (response reply, err error) {
	h, err := readHeader(c.read)
	if err != nil {
		return response, err
	}

	length, err := strconv.ParseUint(h.fields["content-length"], 10, 63)
	if err != nil {
		return response, errors.New("the response has no Content-Length header")
	}

	seconds, _ := strconv.ParseUint(h.fields["retry-after"], 10, 16) // without the field there is no wait
	response = reply{
		Response: Response{
			Status:  h.status,
			Version: h.fields[strings.ToLower(VersionHeader)],
			Level:   h.fields[strings.ToLower(LevelHeader)],
			Body:    make([]byte, min(length, maxBody)),
		},
		retryAfter: time.Duration(min(seconds, 5)) * time.Second,
	}

	_, err = io.ReadFull(c.read, response.Body)
	return response, err
}

// header is the beginning of an HTTP response.
type header struct {
	status int
	fields map[string]string // the names are in lower case
}

// readHeader reads the status line and the header fields of an HTTP response.
func readHeader(r *bufio.Reader) (header, error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return header{}, err
	}

	words := strings.Fields(line)
	if len(words) < 2 || !strings.HasPrefix(words[0], "HTTP/1.") {
		return header{}, errors.New("the response is not HTTP")
	}

	h := header{fields: map[string]string{}}
	h.status, err = strconv.Atoi(words[1])
	for err == nil && line != "\r\n" {
		line, err = r.ReadString('\n')
		name, value, _ := strings.Cut(line, ":")
		h.fields[strings.ToLower(name)] = strings.TrimSpace(value)
	}
	return h, err
}

// ErrUnreachable is wrapped by the error for a call that the instance has not answered.
var ErrUnreachable = errors.New("interlok-ha: report a step")

// Error is an error response of the instance.
type Error struct {
	Kind   string // such as "duplicate" or "not-master"
	State  string // of a duplicate: "in-flight" or "done"
	Detail string
}

// Error returns what the instance has refused, and why.
func (e *Error) Error() string { return "interlok-ha: " + e.Detail }
