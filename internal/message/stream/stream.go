package stream

import (
	"bufio"
	"context"
	"errors"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/network/nonblock"
)

// Protocol is the upgrade that an instance offers in its answers to POST /v1/steps. PROTOCOL.md §12 describes it.
const Protocol = "interlok-ha-steps/2"

const (
	answerBufferSize = 64 << 10  // answerBufferSize is the initial size of the buffer for answers.
	maxAnswer        = 4 << 20   // maxAnswer limits a line, which may have the results of all effects of a message.
	maxKeptBuffer    = 800 << 10 // maxKeptBuffer is the size of the largest buffer for lines that is used again.
)

// maxSilentPeriods is how many times answerTimeout may pass without an answer before the instance counts as gone.
const maxSilentPeriods = 6

// batchDelay is how long a line waits if nobody awaits its answer, so that others join it.
const batchDelay = 2 * time.Millisecond

var errNoUpgrade = errors.New("the instance has refused the stream of steps: it serves 128 programs already, " +
	"or has its hooks switched off")

// ErrOtherUser is the error for a stream that the instance has refused because of the program's user.
var ErrOtherUser = errors.New("the instance accepts reports only from its own user and from root")

// stream is an upgraded connection, which all profilers of the program share. One goroutine writes it, and another one
// reads it, unless a lone caller does both itself. It never connects again: if the instance closes it, the calls
// without an answer fail.
type stream struct {
	socket     string
	conn       *os.File
	period     time.Duration // The instance counts as gone after maxSilentPeriods of these without an answer.
	wake       chan struct{} // wake receives a value when lines are to be written, and is closed at the end.
	gone       chan struct{} // gone is closed when the stream has ended.
	pacedSlots chan struct{} // pacedSlots has an element for each paced call that is on its way.

	answeredCalls sync.Pool   // answeredCalls has the channels of answered calls for reuse.
	lease         sharedLease // lease renews the permissions of the work in progress.

	input input         // input belongs to the goroutine that reads at present.
	turn  chan struct{} // turn receives a value when the reading goroutine has to read again.

	// mu guards the fields below.
	nobodyReads bool // nobodyReads is true while the reading goroutine rests, and no caller reads in its place.

	tag    int64                  // tag is the number of the last call.
	open   map[int64]chan verdict // open has the calls without an answer, by their tags. Each channel has room for it.
	unread []int64                // unread has the tags of the paced calls that the instance may not have read.

	lines          []byte      // lines has the lines that are not written yet.
	batchTimer     *time.Timer // batchTimer wakes the writer for calls that nobody awaits.
	batchTimerRuns bool        // batchTimerRuns is true while batchTimer runs. Stopping it at each write costs more.
	writing        bool        // writing is true while the writer has lines that it has not written yet.
	hasManyCallers bool        // hasManyCallers is true if the last read has released several callers.
	ended          bool
	written        chan struct{} // written is closed once lines have been written. It is nil if nobody waits.
}

// streams has the stream of each socket, or nil while one is being opened. mu guards it.
var streams = map[string]*stream{}

// upgrade opens the stream to a socket, unless there is one.
func upgrade(socket string) error {
	mu.Lock()
	_, exists := streams[socket]
	if !exists {
		streams[socket] = nil // so that no other goroutine opens a stream during the handshake
	}
	mu.Unlock()

	if exists {
		return nil
	}

	conn, err := handshake(socket)
	mu.Lock()
	defer mu.Unlock()
	if err != nil {
		delete(streams, socket)
		return err
	}

	streams[socket] = startStream(socket, conn, answerTimeout, restTime)
	return nil
}

// handshake requests the upgrade. The instance sends nothing after its answer until it has received a line.
func handshake(socket string) (*os.File, error) {
	if err := Greet(context.Background(), socket); err != nil {
		return nil, err
	}

	conn, err := dial(socket)
	if err != nil {
		return nil, err
	}

	_ = conn.SetReadDeadline(time.Now().Add(answerTimeout)) // only a closed file causes an error
	_, _ = conn.WriteString("POST /v1/steps HTTP/1.1\r\nHost: interlok-ha\r\nConnection: Upgrade\r\nUpgrade: " +
		Protocol + "\r\n" + Announcement + "\r\n") // a failure leaves nothing to read

	h, err := readHeader(bufio.NewReader(conn))
	if err == nil && h.status == 403 {
		conn.Close()
		return nil, ErrOtherUser
	}
	if err != nil || h.status != 101 {
		conn.Close()
		return nil, errNoUpgrade
	}
	return conn, nil
}

// startStream starts the goroutines that write and read an upgraded connection.
func startStream(socket string, conn *os.File, period, rest time.Duration) *stream {
	s := &stream{
		socket:     socket,
		conn:       conn,
		period:     period,
		wake:       make(chan struct{}, 1),
		gone:       make(chan struct{}),
		input:      input{buf: make([]byte, answerBufferSize)},
		turn:       make(chan struct{}, 1),
		pacedSlots: make(chan struct{}, maxUnread),
		open:       map[int64]chan verdict{},
		batchTimer: time.NewTimer(batchDelay),
	}

	go s.write()
	go func() {
		s.read(rest)
		s.end()
	}()
	return s
}

// send makes sure that the waiting lines are written: at once if they are urgent, and otherwise after batchDelay, so
// that others join them. lone says that no other goroutine is likely to add a line. The caller then writes to the
// socket itself, which saves waking the writing goroutine. The caller holds mu.
func (s *stream) send(urgent, lone bool) {
	if lone && len(s.lines) > 0 {
		s.lines = append(s.lines[:0], s.lines[nonblock.Write(s.conn, s.lines):]...)
	}

	switch {
	case len(s.lines) == 0:
	case urgent:
		signal(s.wake)
	case !s.batchTimerRuns:
		s.batchTimerRuns = true
		s.batchTimer.Reset(batchDelay)
	}
}

// hasLoneCaller reports whether only one goroutine seems to be using the stream, so that waiting for more lines would
// gain nothing. That is so if only one caller awaits an answer, the last read has released at most one, and no write is
// in progress. The caller holds mu.
func (s *stream) hasLoneCaller() bool { return len(s.open) == 1 && !s.hasManyCallers && !s.writing }

// write writes all lines that have come since its last write, until the stream ends.
func (s *stream) write() {
	var batch []byte
	for {
		due := false
		select {
		case <-s.batchTimer.C:
			due = true
		case _, ok := <-s.wake:
			if !ok {
				return
			}
		}

		mu.Lock()
		if s.hasManyCallers { // let the other callers add their next calls
			mu.Unlock()
			runtime.Gosched()
			mu.Lock()
		}

		// The buffer is reused, unless a burst has made it very large.
		if cap(batch) > maxKeptBuffer {
			batch = nil
		}
		batch, s.lines = s.lines, batch[:0] // the two buffers swap their roles
		s.batchTimerRuns = s.batchTimerRuns && !due
		s.writing = len(batch) > 0
		written := s.written
		s.written = nil
		mu.Unlock()

		if len(batch) > 0 {
			if _, err := s.conn.Write(batch); err != nil {
				return // the reader gets the remaining answers, and then an error too
			}
			mu.Lock()
			s.writing = false
			mu.Unlock()
		}

		if written != nil {
			close(written)
		}
	}
}

// end closes the stream, and fails the calls that have no answer.
func (s *stream) end() {
	s.conn.Close()

	mu.Lock()
	defer mu.Unlock()
	delete(streams, s.socket)
	s.ended = true
	close(s.wake)
	close(s.gone)

	for _, answer := range s.open {
		answer <- verdict{err: errHungUp}
	}
	clear(s.open)
}

// verdict is the instance's answer to a call: for how long the caller may work, or why the call is refused.
type verdict struct {
	left time.Duration
	rest []byte // rest is the part of a call's answer that follows the time.
	err  error
}

// mu guards the streams.
var mu sync.Mutex

// signal wakes the receiver of a channel with a buffer of 1, and does not block.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
