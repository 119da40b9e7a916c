package flowserver

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/network/lineio"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowline"
)

const (
	// maxHeldBytes limits the memory of a stream's open calls. Each call counts as the size of its line plus
	// callOverhead. Waits are counted separately, so that they cannot crowd out the calls for which they wait. Reports
	// have no such limit, because the number of attempts limits them.
	maxHeldBytes = 64 << 20
	callOverhead = 8 << 10

	// maxIdleWorkers is how many goroutines a stream keeps for further calls, because their stacks have grown already.
	maxIdleWorkers = 256
	// stopTimeout is how long the last answers may take when a stream ends.
	stopTimeout = time.Second
)

// session is the instance's side of a stream. One goroutine reads the lines, and passes each call to a worker of its
// own, so that a slow call delays no other.
type session struct {
	cfg *Config
	out *lineio.Writer
	// ctx ends when the program hangs up, the stream has been idle for too long, or the instance stops.
	ctx context.Context
	end context.CancelFunc

	// Idle workers receive from next.
	next        chan *openCall
	workers     sync.WaitGroup
	idleWorkers atomic.Int32

	// mu guards the fields below.
	mu   sync.Mutex
	open map[uint64]*openCall
	// waitBytes and otherBytes count towards maxHeldBytes.
	waitBytes, otherBytes int
	// lastUsed is when the last open call has ended.
	lastUsed  time.Time
	idleTimer *time.Timer
}

// openCall is a call that has not been answered.
type openCall struct {
	tag    uint64
	op     flowline.Op
	body   []byte
	ctx    context.Context
	cancel context.CancelFunc
}

func (c *openCall) size() int { return len(c.body) + callOverhead }

// serveStream serves the lines from in until the stream ends. It closes conn when all calls have been answered.
func serveStream(ctx context.Context, cfg *Config, conn net.Conn, in io.Reader) {
	s := &session{
		cfg:  cfg,
		next: make(chan *openCall),
		open: map[uint64]*openCall{},
	}
	s.out = lineio.NewWriter(lineio.WriterConfig{
		Conn:      timedConn{conn},
		MaxQueued: flowline.MaxQueued,
		OnError:   func() { _ = conn.Close() }, // That ends the reader too.
	})
	s.ctx, s.end = context.WithCancel(ctx)
	context.AfterFunc(s.ctx, func() { _ = conn.SetReadDeadline(time.Now()) })

	s.mu.Lock()
	s.idleTimer = time.AfterFunc(admin.IdleTimeout, s.endIfIdle)
	s.mu.Unlock()
	defer s.idleTimer.Stop()

	for lines := lineio.NewReader(in, flowline.MaxCall); s.ctx.Err() == nil; {
		line, err := lines.Next()
		if err != nil { // An incomplete line is not a call.
			break
		}
		s.handleLine(bytes.Clone(line))
	}

	s.end()
	close(s.next)
	defer time.AfterFunc(stopTimeout, func() { _ = conn.Close() }).Stop()
	s.workers.Wait()
	s.out.Flush()
	_ = conn.Close()
}

// endIfIdle ends a stream that has had no open call for as long as any other connection may be idle.
func (s *session) endIfIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()

	left := admin.IdleTimeout
	if len(s.open) == 0 {
		left -= time.Since(s.lastUsed)
	}
	if left <= 0 {
		s.end()
	} else {
		s.idleTimer.Reset(left)
	}
}

// handleLine passes the call in a line to a worker, or refuses it.
func (s *session) handleLine(line []byte) {
	tag, op, rest := flowline.Split[flowline.Op](line)
	if op == flowline.Abandon {
		s.abandon(tag)
		return
	}

	c := &openCall{tag: tag, op: op}
	timeout, err := c.parse(len(line), rest)
	if err == nil {
		err = s.admit(c, timeout)
	}

	switch {
	case err == nil:
		s.handOver(c)
	case s.ctx.Err() == nil: // Without an answer, the program repeats the call on a new stream.
		s.answer(tag, nil, err, false)
	}
}

// parse checks a line of the given size, and sets c.body. It returns the timeout, which is negative if there is none.
func (c *openCall) parse(size int, rest []byte) (time.Duration, error) {
	number, body, _ := bytes.Cut(rest, []byte{'\t'})
	c.body = body

	switch {
	case size > flowline.MaxCall:
		detail := fmt.Sprintf("the line has more than %d bytes", flowline.MaxCall)
		return 0, &admin.Error{Kind: admin.KindTooLarge, Detail: detail}
	case c.tag == 0:
		return 0, admin.Usage("the line does not begin with a positive tag", "")
	case operations[c.op] == nil:
		return 0, apihttp.Unsupported(fmt.Sprintf("the operation %.64q is not known", c.op), "")
	case len(number) == 0:
		return -1, nil
	}

	ms, err := strconv.ParseUint(string(number), 10, 63)
	if err != nil {
		return 0, admin.Usage(fmt.Sprintf("the timeout %.64q is no number of milliseconds", number), "")
	}
	return apihttp.CappedMillis(int64(ms)), nil
}

// admit registers a call as open, or returns an error if that would exceed a limit.
func (s *session) admit(c *openCall, timeout time.Duration) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	held := s.heldBytes(c.op)
	switch {
	case s.ctx.Err() != nil:
		return s.ctx.Err()
	case s.open[c.tag] != nil:
		return admin.Usage(fmt.Sprintf("an open call has the tag %d", c.tag), "")
	case *held >= maxHeldBytes:
		return &admin.Error{Kind: admin.KindBusy, Detail: "too many calls of this program are waiting"}
	}

	if timeout < 0 {
		c.ctx, c.cancel = context.WithCancel(s.ctx)
	} else {
		c.ctx, c.cancel = context.WithTimeout(s.ctx, timeout)
	}
	s.open[c.tag] = c
	*held += c.size()
	return nil
}

// heldBytes returns the counter towards which the calls of an operation count. The caller holds mu.
func (s *session) heldBytes(op flowline.Op) *int {
	switch op {
	case flowline.Report:
		return new(int)
	case flowline.Wait:
		return &s.waitBytes
	default:
		return &s.otherBytes
	}
}

// release ends an open call. It reports whether few others are open.
func (s *session) release(c *openCall) (isAlone bool) {
	c.cancel()

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, c.tag)
	*s.heldBytes(c.op) -= c.size()
	if len(s.open) == 0 {
		s.lastUsed = time.Now()
	}
	return len(s.open) < flowline.FewCalls
}

func (s *session) abandon(tag uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.open[tag]; c != nil {
		c.cancel()
	}
}

func (s *session) hasFewCalls() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open) <= flowline.FewCalls
}

// handOver passes a call to an idle worker, or to a new one.
func (s *session) handOver(c *openCall) {
	select {
	case s.next <- c:
	default:
		s.workers.Go(func() { s.runWorker(c) })
	}
}

// runWorker serves a call, and then further ones as long as the stream needs this worker.
func (s *session) runWorker(c *openCall) {
	for c != nil {
		s.serve(c)
		c = nil

		if s.idleWorkers.Add(1) <= maxIdleWorkers {
			c = <-s.next
		}
		s.idleWorkers.Add(-1)
	}
}

// serve carries out a call, and answers it.
func (s *session) serve(c *openCall) {
	request := call{body: c.body, compares: true, wantsGivenUp: true}
	request.mayNotLast = c.op == flowline.Wait && s.cfg.isCrowded() && s.hasFewCalls()
	if c.op == flowline.Work {
		request.sendTask = func(t flowapi.Task) error { return s.sendTask(c, t) }
	}

	answer, err := apihttp.Call(c.ctx, s.cfg.Log, admin.FlowPrefix+string(c.op), func() (any, error) {
		return operations[c.op](c.ctx, s.cfg, request)
	})
	s.answer(c.tag, answer, err, s.release(c))
}

func (s *session) sendTask(c *openCall, t flowapi.Task) error {
	body, err := flowline.Encode(&t)
	if err != nil {
		return fmt.Errorf("encode a task: %w", err)
	}
	return s.out.Write(c.ctx, flowline.AnswerHead(c.tag, flowline.Task), body, s.hasFewCalls())
}

// answer sends the last answer to a call.
func (s *session) answer(tag uint64, answer any, err error, isAlone bool) {
	var body []byte
	if err == nil {
		body, err = flowline.Encode(answer)
	}

	kind := flowline.OK
	if err != nil {
		kind = flowline.Problem
		body, _ = flowline.Encode(apihttp.ProblemOf(err)) // A Problem has only text and numbers.
	}
	_ = s.out.Write(s.ctx, flowline.AnswerHead(tag, kind), body, isAlone) // It fails only if the stream has ended.
}
