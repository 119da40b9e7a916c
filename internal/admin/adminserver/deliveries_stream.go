package adminserver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/network/lineio"
)

// A program can upgrade a connection to deliveryProtocol, and then send its requests for deliveries as lines. That
// saves the cost of HTTP, and changes no rule. PROTOCOL.md §12.8 has the format.
const (
	deliveryProtocol = "interlok-ha-deliveries/1"
	// maxDeliveryRequests limits the requests of one stream that are in progress. Further lines stay unread.
	maxDeliveryRequests = 256
	// maxDeliveryLine leaves room for the tag and the route in front of a body.
	maxDeliveryLine = maxStepsBody + 64
	// maxQueuedAnswers is how many bytes of answers may wait for a program that does not read. Beyond that, a request
	// stays in progress until its answer has room.
	maxQueuedAnswers = 256 << 10
)

// deliveryStream serves the requests on one upgraded connection.
type deliveryStream struct {
	deliveries admin.Deliveries
	pid        int
	log        zerolog.Logger
}

// serve takes the connection over, and answers its lines until the program hangs up or ctx ends. It returns an error
// only if the connection was not upgraded.
func (s *deliveryStream) serve(ctx context.Context, w http.ResponseWriter) error {
	conn, in, err := apihttp.Upgrade(ctx, w, deliveryProtocol)
	if err != nil {
		return err
	}
	defer conn.Close()

	defer context.AfterFunc(ctx, func() {
		_ = conn.SetReadDeadline(time.Now())
		_ = conn.SetWriteDeadline(time.Now().Add(stopTimeout))
	})()

	// A write fails only if the program has hung up or the instance stops, and both end the reader too.
	out := lineio.NewWriter(lineio.WriterConfig{Conn: conn, MaxQueued: maxQueuedAnswers})
	s.serveRequests(ctx, lineio.NewReader(in, maxDeliveryLine), out)
	out.Flush()
	return nil
}

// serveRequests carries out each line in a goroutine of its own, so that a commit delays no other request. It returns
// when the input has ended or has a line that is too long, and all answers are queued.
func (s *deliveryStream) serveRequests(ctx context.Context, lines *lineio.Reader, out *lineio.Writer) {
	var requests errgroup.Group
	requests.SetLimit(maxDeliveryRequests)

	// A delayed error counts towards no limit, because the planned stop waits for the lines behind it.
	var delayed sync.WaitGroup
	defer delayed.Wait()

	for {
		line, err := lines.Next()
		if err != nil || len(line) > maxDeliveryLine {
			break
		}

		request := bytes.Clone(line)
		requests.Go(func() error {
			head, body, err := s.answer(request)
			write := func() { _ = out.Write(context.Background(), head, body, false) } // This cannot fail.

			if delay, isDelayed := errors.AsType[*admin.DelayedError](err); isDelayed {
				delayed.Go(func() {
					delay.Wait(ctx)
					write()
				})
			} else {
				write()
			}
			return nil
		})
	}
	_ = requests.Wait() // No request returns an error.
}

// answer returns the line that answers a request, as its beginning and its JSON. err is the error that the line
// reports, if any.
func (s *deliveryStream) answer(line []byte) (head, encoded []byte, err error) {
	tag, request, _ := bytes.Cut(line, []byte("\t"))
	route, body, _ := bytes.Cut(request, []byte("\t"))

	encoded, err = s.carryOut(admin.DeliveriesPrefix+string(route), body)
	status := http.StatusOK
	if err != nil {
		problem := apihttp.ProblemOf(err)
		status = problem.Status
		encoded, _ = json.Marshal(problem) // A Problem contains only text and numbers.
	}
	return fmt.Appendf(nil, "%s\t%d\t", tag, status), encoded, err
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
