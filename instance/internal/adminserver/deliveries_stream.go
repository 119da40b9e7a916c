package adminserver

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// A program can upgrade a connection to deliveryProtocol, and then send its requests for deliveries as lines. That
// saves the cost of HTTP, and changes no rule. PROTOCOL.md §12.8 has the format.
const (
	deliveryProtocol = "interlok-ha-deliveries/1"
	// maxDeliveryRequests limits the requests of one stream that are in progress. Further lines stay unread.
	maxDeliveryRequests = 256
	// maxDeliveryLine leaves room for the tag and the route in front of a body.
	maxDeliveryLine = maxStepsBody + 64
)

// opensDeliveryStream reports whether a request asks for the upgrade, and may have it. TCP gets no stream, because
// there each request has to send the token, which may have been withdrawn since the last request.
func opensDeliveryStream(r *http.Request) bool {
	_, isLocal := r.Context().Value(http.LocalAddrContextKey).(*net.UnixAddr)
	return isLocal && r.Header.Get("Upgrade") == deliveryProtocol
}

// deliveryStream serves the requests on one upgraded connection.
type deliveryStream struct {
	deliveries admin.Deliveries
	pid        int
	log        zerolog.Logger
}

// serve takes the connection over, and answers its lines until the program hangs up or ctx ends. It returns an error
// only if the connection was not upgraded.
func (s *deliveryStream) serve(ctx context.Context, w http.ResponseWriter) error {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return admin.Usage("this connection cannot be upgraded", "")
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Time{}) // Only a closed connection causes an error, which the next read returns too.
	defer context.AfterFunc(ctx, func() {
		_ = conn.SetReadDeadline(time.Now())
		_ = conn.SetWriteDeadline(time.Now().Add(stopTimeout))
	})()

	answers := make(chan []byte, maxDeliveryRequests)
	answers <- []byte("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + deliveryProtocol +
		"\r\n" + stream.Announcement + "\r\n")

	early, _ := buffered.Peek(buffered.Reader.Buffered())
	go s.readRequests(io.MultiReader(bytes.NewReader(early), conn), answers)

	// A write fails only if the program has hung up or the instance stops, and both end the reader too.
	out := bufio.NewWriter(conn)
	for answer := range answers {
		_, _ = out.Write(answer)
		if len(answers) == 0 {
			_ = out.Flush()
		}
	}
	return nil
}

// readRequests carries out each line in a goroutine of its own, so that a commit delays no other request. It closes
// answers after the last answer.
func (s *deliveryStream) readRequests(in io.Reader, answers chan<- []byte) {
	defer close(answers)

	var requests errgroup.Group
	requests.SetLimit(maxDeliveryRequests)

	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 64<<10), maxDeliveryLine)
	lines.Split(scanWholeLines)
	for lines.Scan() {
		line := bytes.Clone(lines.Bytes())
		requests.Go(func() error {
			answers <- s.answer(line)
			return nil
		})
	}
	_ = requests.Wait() // No request returns an error.
}

// scanWholeLines is like [bufio.ScanLines], but drops a last line that is incomplete.
func scanWholeLines(data []byte, _ bool) (advance int, line []byte, _ error) {
	return bufio.ScanLines(data, false)
}

// answer returns the line that answers a request.
func (s *deliveryStream) answer(line []byte) []byte {
	tag, request, _ := bytes.Cut(line, []byte("\t"))
	route, body, _ := bytes.Cut(request, []byte("\t"))

	encoded, err := s.carryOut(admin.DeliveriesPrefix+string(route), body)
	status := http.StatusOK
	if err != nil {
		problem := apihttp.ProblemOf(err)
		status = problem.Status
		encoded, _ = json.Marshal(problem) // A Problem contains only text and numbers.
	}
	return fmt.Appendf(nil, "%s\t%d\t%s\n", tag, status, encoded)
}

// carryOut returns the JSON of the answer to a request. As over HTTP, a panic fails only its request.
func (s *deliveryStream) carryOut(path string, body []byte) (_ []byte, err error) {
	defer func() {
		if v := recover(); v != nil {
			s.log.Error().Interface("panic", v).Str("path", path).Msg("admin request failed")
			err = &admin.Error{Kind: admin.KindInternal, Detail: "an internal error; the log has the details"}
		}
	}()

	method := deliveryMethods[path]
	if method == nil {
		return nil, &admin.Error{Kind: admin.KindUnknown, Detail: fmt.Sprintf("no such path: %.100s", path)}
	}

	answer, err := method(s.deliveries, s.pid, body)
	if err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}
