package flowclient

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/network/lineio"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowline"
)

// socketRoom is how many bytes every socket accepts without blocking, even if the instance is frozen.
const socketRoom = 4 << 10

// These errors say that a stream has ended during a call, before or after its first task.
var (
	errUnanswered = adminclient.ErrClosed
	errCutOff     = errors.New("the connection to the instance has ended")
)

// flowCall is a call of the engine.
type flowCall struct {
	op flowline.Op
	// timeout is enforced by the instance. It is 0 if there is none.
	timeout time.Duration
	body    []byte
	// onTask receives the tasks of a call of work.
	onTask func([]byte) error
}

// flowStream is the program's side of a stream; see package flowline. One goroutine reads the answers, and never waits
// for a caller.
type flowStream struct {
	path string
	conn io.Closer
	out  *lineio.Writer

	// mu guards the fields below, and the inboxes.
	mu      sync.Mutex
	lastTag uint64
	// open has the calls without their last answer, and openBytes is their size. An abandoned call stays open.
	open      map[uint64]*inbox
	openBytes int
	// callers is how many goroutines are waiting for answers.
	callers int
	ended   bool
}

// inbox has the answers to one call that its caller has not read yet.
type inbox struct {
	size    int
	answers []flowAnswer
	// changed receives a value when an answer has come, or the stream has ended.
	changed chan struct{}
}

type flowAnswer struct {
	kind flowline.Kind
	body []byte
}

func (in *inbox) wake() {
	select {
	case in.changed <- struct{}{}:
	default:
	}
}

// openFlowStream greets the instance, and upgrades a connection to it.
func openFlowStream(ctx context.Context, path string) (*flowStream, error) {
	conn, err := adminclient.OpenStream(ctx, path, admin.FlowWork, flowline.Protocol)
	if err != nil {
		return nil, err
	}

	s := &flowStream{path: path, conn: conn, open: map[uint64]*inbox{}}
	s.out = lineio.NewWriter(lineio.WriterConfig{
		Conn:      conn,
		MaxQueued: flowline.MaxQueued,
		OnError:   func() { _ = conn.Close() }, // The reader then reports the failure.
	})
	go s.read(lineio.NewReader(conn, math.MaxInt))
	return s, nil
}

// read passes each answer to its inbox, until the stream ends.
func (s *flowStream) read(lines *lineio.Reader) {
	for {
		line, err := lines.Next()
		if err != nil {
			break
		}
		s.dispatch(flowline.Split[flowline.Kind](bytes.Clone(line)))
	}
	_ = s.conn.Close()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for _, in := range s.open {
		in.wake()
	}
}

func (s *flowStream) dispatch(tag uint64, kind flowline.Kind, body []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	in := s.open[tag]
	if in == nil {
		return
	}

	if kind != flowline.Task {
		delete(s.open, tag)
		s.openBytes -= in.size
	}
	in.answers = append(in.answers, flowAnswer{kind, body})
	in.wake()
}

func (s *flowStream) hasEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended
}

func (s *flowStream) closeIfIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.callers == 0 {
		s.ended = true
		_ = s.conn.Close()
	}
}

// exchange sends a call, and returns the JSON of its last answer. It abandons the call if ctx ends first.
func (s *flowStream) exchange(ctx context.Context, call flowCall) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, adminclient.NoAnswer(s.path, err)
	}

	in := &inbox{size: len(call.body), changed: make(chan struct{}, 1)}
	tag, isAlone := s.enter(in)
	defer s.leave(tag)

	if err := s.out.Write(ctx, flowline.CallHead(tag, call.op, call.timeout), call.body, isAlone); err != nil {
		s.dispatch(tag, flowline.Problem, nil) // The instance will never answer it.
		return nil, adminclient.NoAnswer(s.path, err)
	}
	return s.await(ctx, in, call.onTask)
}

// enter registers an open call, and returns its tag. isAlone says that the caller should write its line itself, because
// no other line is likely to share the write, and the socket surely has room.
func (s *flowStream) enter(in *inbox) (tag uint64, isAlone bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.lastTag++
	s.callers++
	s.open[s.lastTag] = in
	s.openBytes += in.size
	if s.ended {
		in.wake()
	}
	return s.lastTag, len(s.open) <= flowline.FewCalls && s.openBytes <= socketRoom
}

// leave records that a caller no longer waits, and abandons its call if that is still open.
func (s *flowStream) leave(tag uint64) {
	s.mu.Lock()
	s.callers--
	isOpen := s.open[tag] != nil && !s.ended
	s.mu.Unlock()

	if isOpen {
		s.out.WriteUnlimited(flowline.AbandonLine(tag)) // Each call has at most one such line.
	}
}

// await passes the tasks of a call to onTask, and returns the JSON of its last answer.
func (s *flowStream) await(ctx context.Context, in *inbox, onTask func([]byte) error) ([]byte, error) {
	for endError := errUnanswered; ; {
		select {
		case <-in.changed:
		case <-ctx.Done():
			return nil, adminclient.NoAnswer(s.path, ctx.Err())
		}

		s.mu.Lock()
		answers := in.answers
		in.answers = nil
		hasEnded := s.ended
		s.mu.Unlock()

		for _, a := range answers {
			switch {
			case a.kind == flowline.OK:
				return a.body, nil
			case a.kind != flowline.Task || onTask == nil:
				return nil, adminclient.DecodeProblem(a.body, "the answer is not understood")
			}

			endError = errCutOff
			if err := onTask(a.body); err != nil {
				return nil, err
			}
		}
		if hasEnded {
			return nil, adminclient.NoAnswer(s.path, endError)
		}
	}
}
