package hook

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	maxQueue = 16384                // how many events may wait to be sent; fences, and the ends of steps whose start was queued, may exceed it
	maxBatch = 500                  // largest number of events in one request
	maxBytes = 800 << 10            // largest estimated size of one request, in bytes
	every    = 2 * time.Millisecond // how long an event waits, so that others join its request
)

// The phases of a step, with their names in the API.
const (
	started   = "started"
	completed = "completed"
	failed    = "failed"
)

// event is the start or end of a step, as it is reported to the instance of interlok-ha.
type event struct {
	id    string
	step  *Step
	phase string // empty for a marker, which is not sent: the method flush adds it to learn when all earlier events were sent
	text  string
	owed  bool           // whether this is the end of a step whose start was queued; it is queued even if the queue is full
	fence chan<- verdict // receives the instance's answer; has a buffer of 1; nil if no goroutine waits for the answer
}

// verdict is interlok-ha's answer to a step that asks for permission to run: how long the step may take, or
// why it is refused.
type verdict struct {
	left time.Duration
	err  error
}

// errNoTime means that the instance permitted a step, but the permission had already expired.
var errNoTime = errors.New("interlok-ha: the mastership ends too soon to run this step")

// reporter sends events to the instance, in the order in which they were added. It has one goroutine,
// which runs until the program ends.
type reporter struct {
	c      client
	wake   chan struct{} // receives a value when there are events to send
	urgent chan struct{} // receives a value when a goroutine waits for an answer, so that events are sent at once

	mu    sync.Mutex // guards queue
	queue []event
}

var theReporter = sync.OnceValue(func() *reporter {
	path := os.Getenv("INTERLOK_HA_SOCKET")
	if path == "" || !canDial {
		return nil
	}
	return newReporter(path)
})

func newReporter(socket string) *reporter {
	r := &reporter{c: client{socket: socket}, wake: make(chan struct{}, 1), urgent: make(chan struct{}, 1)}
	go r.run()
	return r
}

// add queues an event, and reports whether there was room for it.
func (r *reporter) add(e event) (queued bool) {
	r.mu.Lock()
	if queued = len(r.queue) < maxQueue || e.fence != nil || e.owed; queued {
		r.queue = append(r.queue, e)
	}
	r.mu.Unlock()
	if e.fence != nil {
		poke(r.urgent)
	}
	poke(r.wake)
	return queued
}

func poke(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// fence reports the start of a step, and waits until the interlok-ha instance permits it to run. It returns
// how long the permission lasts, counted from the start of this call.
func (r *reporter) fence(ctx context.Context, e event) (time.Duration, error) {
	v := r.request(ctx, e)
	if v.err != nil && (errors.Is(v.err, errNoTime) || ctx.Err() != nil) {
		// The step will not run, but its start event is already sent or queued. Report a failure too, or
		// interlok-ha would consider the step running for ever.
		r.add(event{id: e.id, step: e.step, phase: failed, text: v.err.Error(), owed: true})
	}
	return v.left, v.err
}

// request queues the start of a fenced step, and waits for the instance's answer.
func (r *reporter) request(ctx context.Context, e event) verdict {
	answer := make(chan verdict, 1)
	e.fence = answer
	r.add(e)
	select {
	case v := <-answer:
		return v
	case <-ctx.Done():
		return verdict{err: ctx.Err()}
	}
}

// flush waits until all queued events have been sent, or until the timeout expires.
func (r *reporter) flush(timeout time.Duration) {
	answer := make(chan verdict, 1)
	r.add(event{step: new(Step), fence: answer})
	select {
	case <-answer:
	case <-time.After(timeout):
	}
}

func (r *reporter) run() {
	for range r.wake {
		select {
		case <-time.After(every):
		case <-r.urgent:
		}
		for batch := r.nextBatch(); len(batch) > 0; batch = r.nextBatch() {
			r.report(batch)
		}
	}
}

// nextBatch removes the events for one request from the queue. A response can permit only one step to run, so
// the batch ends after the first event that requests such a permission.
func (r *reporter) nextBatch() []event {
	r.mu.Lock()
	defer r.mu.Unlock()
	n, bytes, fence := 0, 0, false
	for n < len(r.queue) && n < maxBatch && !fence {
		e := &r.queue[n]
		fence = e.fence != nil
		if bytes += 100 + 6*(len(e.id)+len(e.step.name)+len(e.text)); bytes > maxBytes && n > 0 {
			break
		}
		n++
	}
	batch := r.queue[:n:n]
	if r.queue = r.queue[n:]; len(r.queue) == 0 {
		r.queue = nil
	}
	return batch
}

// report sends a batch of events to the interlok-ha instance, and retries until each event is
// accepted or refused. It drops the batch after several failed attempts to reach the instance, or
// after an unexpected error response.
func (r *reporter) report(batch []event) {
	if last := len(batch) - 1; batch[last].phase == "" { // flush has added this event, to learn when the others were sent
		defer answer(batch[last:], verdict{})
		batch = batch[:last]
	}
	for tries := 0; len(batch) > 0; {
		a, err := r.c.post(batch)
		if err != nil {
			if tries++; tries > 5 {
				answer(batch, verdict{err: errors.New("interlok-ha: report a fenced step: " + err.Error())})
				return
			}
			time.Sleep(every << tries)
			continue
		}
		taken := min(a.taken, len(batch))
		if a.status == 200 {
			taken = len(batch)
		}
		yes := verdict{left: a.left}
		if a.left <= 0 {
			yes.err = errNoTime
		}
		answer(batch[:taken], yes)
		if batch = batch[taken:]; len(batch) == 0 {
			return
		}
		no := verdict{err: errors.New("interlok-ha: " + batch[0].step.name + " must not run: " + a.detail)}
		switch {
		case a.status == 429:
			time.Sleep(a.after)
		case a.kind == "refused", a.kind == "no-replica", a.kind == "timeout", a.kind == "full":
			// The instance refused batch[0] and did not process the events after it. Send those again.
			answer(batch[:1], no)
			batch = batch[1:]
		default:
			answer(batch, no)
			return
		}
	}
}

func answer(batch []event, v verdict) {
	for _, e := range batch {
		if e.fence != nil {
			e.fence <- v
		}
	}
}

// answerTime is the timeout for a request to the interlok-ha instance. It is longer than the instance may
// take to permit a step.
const answerTime = 15 * time.Second

// reply is the instance's answer to a request.
type reply struct {
	status       int
	taken        int           // how many events the instance accepted
	kind, detail string        // type and description of a problem, as the instance reports it
	left         time.Duration // how long a fenced step may take
	after        time.Duration // time to wait before the next try
}

// client sends HTTP requests to interlok-ha over one connection. It implements HTTP and JSON itself, because
// importing net would at least double the size of a small program, and encoding/json would add a tenth to its
// build time.
type client struct {
	socket string
	conn   *os.File // connection to the instance; nil: there is none
	read   *bufio.Reader
}

// post sends a batch of events to the instance and reads the answer. After an error the next call
// connects anew.
func (c *client) post(batch []event) (a reply, err error) {
	if c.conn == nil {
		if c.conn, err = dial(c.socket); err != nil {
			return a, err
		}
		c.read = bufio.NewReader(c.conn)
	}
	body := encode(batch)
	head := "POST /v1/steps HTTP/1.1\r\nHost: interlok-ha\r\nContent-Type: application/json\r\nContent-Length: " +
		strconv.Itoa(len(body)) + "\r\n\r\n"
	_ = c.conn.SetDeadline(time.Now().Add(answerTime)) // the error is ignored, because only a closed file causes one
	if _, err = c.conn.Write(append([]byte(head), body...)); err == nil {
		a, err = c.answer()
	}
	if err != nil {
		c.conn.Close()
		c.conn = nil
	}
	return a, err
}

// answer reads the HTTP response of the instance. Its header must contain a Content-Length.
func (c *client) answer() (a reply, err error) {
	header := ""
	for !strings.HasSuffix(header, "\r\n\r\n") {
		line, err := c.read.ReadString('\n')
		if err != nil {
			return a, err
		}
		header += strings.ToLower(line)
	}
	_, length, ok := strings.Cut(header, "\r\ncontent-length:")
	if !ok || !strings.HasPrefix(header, "http/1.") {
		return a, errors.New("the response is not HTTP, or has no Content-Length header")
	}
	body := make([]byte, min(digits(length), 1<<20))
	if _, err := io.ReadFull(c.read, body); err != nil {
		return a, err
	}
	_, status, _ := strings.Cut(header, " ")
	_, after, _ := strings.Cut(header, "\r\nretry-after:")
	a.status, a.after = int(digits(status)), min(time.Duration(digits(after))*time.Second, 5*time.Second)
	text := string(body)
	a.taken = int(digits(jsonValue(text, "taken")))
	a.left = time.Duration(digits(jsonValue(text, "forMs"))) * time.Millisecond
	a.kind, a.detail = jsonString(text, "kind"), cmp.Or(jsonString(text, "detail"), "HTTP "+strconv.Itoa(a.status))
	return a, nil
}

// digits returns the number that text begins with, or 0.
func digits(text string) int64 {
	text = strings.TrimLeft(text, " \n\t")
	n, _ := strconv.ParseInt(strings.TrimSuffix(text, strings.TrimLeft(text, "0123456789")), 10, 64)
	return n
}

// jsonString returns the value of a string field in a JSON object. It does not decode escapes, and cuts the
// value off at the first escaped quote.
func jsonString(text, field string) string {
	rest, ok := strings.CutPrefix(jsonValue(text, field), `"`)
	if !ok {
		return ""
	}
	text, _, _ = strings.Cut(rest, `"`)
	return strings.TrimSuffix(text, `\`)
}

// jsonValue returns the rest of a JSON text, starting at the value of the given field. It works only for an
// object without nested objects.
func jsonValue(text, field string) string {
	_, rest, _ := strings.Cut(text, `"`+field+`":`)
	return strings.TrimLeft(rest, " \n\t")
}

func encode(batch []event) []byte {
	b := []byte{'['}
	for i, e := range batch {
		if i > 0 {
			b = append(b, ',')
		}
		b = quote(append(b, `{"id":`...), e.id)
		b = quote(append(b, `,"kind":`...), e.step.kind)
		b = quote(append(b, `,"step":`...), e.step.name)
		b = quote(append(b, `,"phase":`...), e.phase)
		if e.text != "" {
			b = quote(append(b, `,"error":`...), e.text)
		}
		if e.fence != nil {
			b = append(b, `,"fence":true`...)
		}
		b = append(b, '}')
	}
	return append(b, ']')
}

// quote appends s to b as a JSON string. Bytes that are not valid UTF-8 become U+FFFD.
func quote(b []byte, s string) []byte {
	b = append(b, '"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r < ' ':
			b = append(b, '\\', 'u', '0', '0', "0123456789abcdef"[r>>4], "0123456789abcdef"[r&15])
		default:
			b = append(b, string(r)...)
		}
	}
	return append(b, '"')
}
