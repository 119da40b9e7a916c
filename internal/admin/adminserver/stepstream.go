package adminserver

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// On the Unix socket, the answers to POST /v1/steps offer an upgrade to stream.Protocol. A program that accepts the
// upgrade sends the lines of all its messages over one connection, without waiting for earlier answers. The lines are
// applied in order, and an answer that waits for a commit delays no other. PROTOCOL.md §12 has the format.
const (
	maxStepStreams   = 128      // further programs keep using HTTP requests
	maxStreamBacklog = 32 << 20 // a stream is not read while its waiting steps and unwritten answers exceed this size
	stepOverhead     = 8 << 10  // bytes added for each waiting step, for its goroutine's stack
	maxIdleWorkers   = 256      // idle workers that a stream keeps, because their stacks have grown already
)

// UPGRADE(0.13.0): A library or jar of that release uses only the features that this header lists, and delivers no
// message without it.
const (
	featuresHeader = "Interlok-Ha-Features"
	features       = "tookUs, deliveries, remember, lease, parcel, parcelGroups"
)

// withStream returns a handler that offers and serves the upgrade of a connection to a stream of steps. It passes other
// requests to h.
func (a *api) withStream(h handler) handler {
	var open atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		w.Header().Set(featuresHeader, features)

		// The upgrade is not offered over TCP. There each request has to send the token, which may have been withdrawn
		// since the last request.
		_, local := r.Context().Value(http.LocalAddrContextKey).(*net.UnixAddr)
		if !local || a.Steps == nil {
			return h(w, r)
		}

		if r.Header.Get("Upgrade") != stream.Protocol {
			if open.Load() < maxStepStreams {
				w.Header().Set("Upgrade", stream.Protocol)
			}
			return h(w, r)
		}

		defer open.Add(-1)
		if open.Add(1) > maxStepStreams {
			detail := fmt.Sprintf("%d streams of steps are open", maxStepStreams)
			return nil, &admin.Error{Kind: admin.KindFull, Detail: detail, Mend: "send requests without an upgrade"}
		}

		conn, buffered, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return nil, admin.Usage("this connection cannot be upgraded", "")
		}
		early, _ := buffered.Peek(buffered.Reader.Buffered())

		stream := newStepStream(a, conn)
		stream.pid, _ = callerPID(r) // A caller from the network has none.
		stream.serve(r.Context(), io.MultiReader(bytes.NewReader(early), conn))
		return nil, nil
	}
}

// stepStream is a connection on which a program sends lines. The goroutine that reads it applies them, and workers wait
// for the commits.
type stepStream struct {
	api     *api
	conn    net.Conn
	pid     int             // the process of the program; not positive if it is unknown
	ctx     context.Context // ends when the program hangs up, or the instance stops
	next    chan streamItem // idle workers receive from it
	workers sync.WaitGroup
	session ledger.Server // nil until the first call

	// Only the reader uses these fields.
	call        ledger.Call // the call in the current line
	uncommitted streamItem  // the calls since the last read that wait for a commit

	mu        sync.Mutex  // guards the fields below
	heldBytes int         // size in bytes of the lines that workers have yet to answer
	room      sync.Cond   // signals that heldBytes has fallen, or that answers were taken
	idle      int         // number of workers that wait to receive from next
	answers   answerBatch // answers that are not written yet
	spare     answerBatch // an empty batch whose buffers can be reused
	writing   bool        // whether a goroutine is in writeAnswers

	spareLists [][]ledger.Pending
}

// streamItem is the work of one worker: a batch of calls, or a report, that waits for a commit.
type streamItem struct {
	size  int // how much it counts toward maxStreamBacklog
	calls []ledger.Pending
	// finish waits for the commit of a report, and queues its answer. It is nil if there are calls.
	finish func()
}

// answerBatch has answers for the program, one on each line.
type answerBatch struct {
	text  []byte
	begun []string // ids of the messages whose workflows wait for one of these answers before they begin
}

func newStepStream(a *api, conn net.Conn) *stepStream {
	s := &stepStream{api: a, conn: conn}
	s.next = make(chan streamItem, 64) // the reader need not wait until a new worker runs
	s.room.L = &s.mu
	s.answers.text = []byte("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " +
		stream.Protocol + "\r\n" + stream.Announcement + featuresHeader + ": " + features + "\r\n\r\n")
	return s
}

// serve reads lines until the program disconnects or ctx ends. It closes the connection only after the last step has
// been recorded, so that no step can overtake one that the program sends again. A frozen program has no time limit,
// because maxStreamBacklog limits the memory that its stream can use.
func (s *stepStream) serve(ctx context.Context, in io.Reader) {
	var cancel context.CancelFunc
	s.ctx, cancel = context.WithCancel(ctx)
	_ = s.conn.SetDeadline(time.Time{}) // only a closed connection causes an error, which the next read returns too
	context.AfterFunc(s.ctx, func() {
		_ = s.conn.SetReadDeadline(time.Now())
		_ = s.conn.SetWriteDeadline(time.Now().Add(stopTimeout))
	})

	for lines := bufio.NewReaderSize(in, 64<<10); s.ctx.Err() == nil; {
		// Before a read that may block, pass on the waiting calls and write the queued answers.
		if ready, _ := lines.Peek(lines.Buffered()); bytes.IndexByte(ready, '\n') < 0 {
			s.handOverCalls()
			s.flush()
		}

		line, err := readLine(lines)
		if err != nil { // an incomplete line is not a report
			break
		}
		s.handleLine(line)
	}

	s.handOverCalls()
	cancel()
	if s.session != nil {
		s.session.Close()
	}

	close(s.next)
	s.workers.Wait()
	s.flush()
	_ = s.conn.Close()
}

// readLine returns the next line without its line end. It truncates a line that is longer than maxStepsBody, but the
// result is still longer than that limit. The line is valid until the next read.
func readLine(r *bufio.Reader) (line []byte, _ error) {
	for {
		part, err := r.ReadSlice('\n')
		part = bytes.TrimSuffix(part, []byte{'\n'})
		if line == nil && err == nil {
			return part, nil
		}
		if len(line) <= maxStepsBody {
			line = append(line, part...)
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return line, err
		}
	}
}

// handleLine applies a line, and answers it unless the answer has to wait.
func (s *stepStream) handleLine(line []byte) {
	s.awaitRoom()
	if len(line) > maxStepsBody {
		detail := fmt.Sprintf("the line has more than %d bytes", maxStepsBody)
		s.answer(tagOf(line), 0, &admin.Error{Kind: admin.KindTooLarge, Detail: detail})
		return
	}

	if fields, ok := cutCall(line); ok {
		s.handleCall(line, fields)
		return
	}

	s.handOverCalls() // a report may have to wait for the plugins
	s.handleReport(line)
}

// handOver passes a batch of calls, or a report, to a worker.
func (s *stepStream) handOver(st streamItem) {
	s.mu.Lock()
	s.heldBytes += st.size
	if s.idle == 0 {
		s.workers.Go(s.runWorker)
	} else {
		s.idle--
	}
	s.mu.Unlock()
	s.next <- st
}

// awaitRoom waits while the stream's waiting steps and unwritten answers exceed maxStreamBacklog bytes.
func (s *stepStream) awaitRoom() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.heldBytes+len(s.answers.text) > maxStreamBacklog {
		if len(s.answers.text) > 0 && !s.writing {
			s.writeAnswers(false)
		} else {
			s.room.Wait()
		}
	}
}

func (s *stepStream) runWorker() {
	for st := range s.next {
		if !s.work(st) {
			return
		}
	}
}

// work answers an item after its commit. It reports whether the worker should wait for more work.
func (s *stepStream) work(st streamItem) bool {
	isReport := st.calls == nil
	if isReport {
		st.finish()
	} else {
		s.commitCalls(st.calls)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.heldBytes -= st.size
	s.room.Signal()
	s.writeAnswers(isReport && s.heldBytes > 0)

	if s.idle >= maxIdleWorkers {
		return false
	}
	s.idle++
	return true
}

// answer queues the answer to a line: an error, or else a number of milliseconds.
func (s *stepStream) answer(tag uint64, ms int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers.add(tag, ms, err)
}

func (batch *answerBatch) add(tag uint64, ms int64, err error) {
	b := append(strconv.AppendUint(batch.text, tag, 10), '\t')
	if err == nil {
		b = strconv.AppendInt(b, ms, 10)
	} else {
		problem, _ := json.Marshal(problemOf(err)) // a Problem contains only text and numbers
		b = append(b, problem...)
	}
	batch.text = append(b, '\n')
}

func (s *stepStream) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writeAnswers(false)
}

// writeAnswers writes the queued answers, unless another goroutine is already writing. If gather is true it first
// yields, so that other workers can add their answers: one commit releases many workers at once. The caller holds s.mu,
// which writeAnswers releases while it yields or writes.
func (s *stepStream) writeAnswers(gather bool) {
	if s.writing {
		return
	}

	s.writing = true
	if gather {
		s.mu.Unlock()
		runtime.Gosched()
		s.mu.Lock()
	}

	for len(s.answers.text) > 0 {
		batch := s.answers
		s.answers = s.spare
		s.spare = answerBatch{}
		s.room.Signal()

		s.mu.Unlock()
		s.write(batch)
		s.mu.Lock()

		if cap(batch.text) <= maxStepsBody {
			s.spare = answerBatch{batch.text[:0], batch.begun[:0]}
		}
	}
	s.writing = false
}

// write sends answers to the program. If the write fails, the program is gone, but the lines that it has sent are still
// read. The program never began the workflows that were waiting for these answers. So write allows their messages to be
// delivered again, without being refused as duplicates.
func (s *stepStream) write(batch answerBatch) {
	if _, err := s.conn.Write(batch.text); err != nil {
		if r, ok := s.api.Steps.(reportRecorder); ok {
			r.AllowRepeat(batch.begun...)
		}
	}
}
