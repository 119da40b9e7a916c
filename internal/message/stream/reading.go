package stream

import (
	"bytes"
	"errors"
	"os"
	"strconv"
	"time"
)

// One goroutine reads the stream at a time. A lone caller reads its own answer, which saves a wake-up, and the stream's
// reading goroutine rests meanwhile. That goroutine reads when several callers wait. It also reads while the program is
// idle, so that the stream ends when the instance closes it.

// restTime is how often the resting goroutine checks whether a caller reads. If none does, it reads again itself.
const restTime = 25 * time.Millisecond

// input is the state of the reads of a stream.
type input struct {
	buf       []byte
	have      int  // have is the length of the incomplete line at the beginning of buf.
	silent    int  // silent is how many reads in a row have timed out while answers were due.
	hasFailed bool // hasFailed is true if the stream has to end.
}

// read is the stream's reading goroutine. It returns when the stream has to end.
func (s *stream) read(rest time.Duration) {
	_ = s.conn.SetReadDeadline(time.Now().Add(s.period)) // only a closed file causes an error
	for !s.input.hasFailed {
		s.readOnce()
		if !s.input.hasFailed && s.stopReadingIfLone() {
			s.awaitTurn(rest)
		}
	}
}

// stopReadingIfLone reports whether the reading goroutine should rest, and if so sets s.nobodyReads. It rests when no
// call is open, and the next caller is likely to be alone.
func (s *stream) stopReadingIfLone() bool {
	mu.Lock()
	defer mu.Unlock()
	s.nobodyReads = len(s.open) == 0 && !s.hasManyCallers
	return s.nobodyReads
}

// awaitTurn returns when the reading goroutine has to read again. It checks that after each rest.
func (s *stream) awaitTurn(rest time.Duration) {
	for tick := time.Tick(rest); ; {
		select {
		case <-s.turn:
			return
		case <-tick:
			mu.Lock()
			s.wakeReader()
			mu.Unlock()
		}
	}
}

// wakeReader wakes the reading goroutine if nobody reads the stream. The caller holds mu.
func (s *stream) wakeReader() {
	if s.nobodyReads {
		s.nobodyReads = false
		signal(s.turn)
	}
}

// readUntil reads until the channel has its answer, or the stream has to end. The caller has taken over the reading by
// setting s.nobodyReads to false.
func (s *stream) readUntil(answer chan verdict) {
	for len(answer) == 0 && !s.input.hasFailed {
		s.readOnce()
	}

	mu.Lock()
	defer mu.Unlock()
	s.nobodyReads = true
	if len(s.open) > 0 || s.input.hasFailed {
		s.wakeReader()
	}
}

// readOnce passes the answers of one read to their callers. It sets hasFailed if the stream breaks, or if the instance
// stays silent for more than maxSilentPeriods while answers are due.
//
// readOnce counts the timeouts of its reads, and not the time on the clock. If this program was frozen, the clock would
// show a long silence that is not the instance's fault.
func (s *stream) readOnce() {
	in := &s.input
	n, err := s.conn.Read(in.buf[in.have:])

	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		in.silent++
		if s.isIdle() {
			in.silent = 0
		}
		in.hasFailed = in.silent > maxSilentPeriods
		_ = s.conn.SetReadDeadline(time.Now().Add(s.period))
	case err != nil:
		in.hasFailed = true
	default:
		in.silent = 0
		in.have = copy(in.buf, s.dispatchAnswers(in.buf[:in.have+n]))
		in.hasFailed = in.have == maxAnswer
		if in.have == len(in.buf) && !in.hasFailed {
			in.buf = append(in.buf, make([]byte, in.have)...)
		}
	}
}

// isIdle reports whether the stream expects nothing from the instance, so that its silence means nothing.
func (s *stream) isIdle() bool {
	mu.Lock()
	defer mu.Unlock()
	return len(s.open) == 0 && !s.writing
}

// dispatchAnswers passes each complete line of text to the caller that waits for it. It returns the beginning of a line
// that is not complete.
func (s *stream) dispatchAnswers(text []byte) []byte {
	mu.Lock()
	defer mu.Unlock()

	for released := 0; ; {
		line, rest, isWhole := bytes.Cut(text, []byte{'\n'})
		if !isWhole {
			s.hasManyCallers = released > 1
			return text
		}
		text = rest

		number, outcome, _ := bytes.Cut(line, []byte{'\t'})
		tag, _ := strconv.ParseInt(string(number), 10, 64) // no open call has the tag 0
		answer, known := s.open[tag]
		if !known {
			continue
		}

		delete(s.open, tag)
		s.noteRead(tag)
		released++
		answer <- verdictOf(outcome)
	}
}

// verdictOf decodes what follows the tag in the line of an answer: the permitted milliseconds, or an error as JSON.
func verdictOf(outcome []byte) verdict {
	number, rest, _ := bytes.Cut(outcome, []byte{'\t'})
	if ms, err := strconv.ParseInt(string(number), 10, 64); err == nil {
		return verdict{left: time.Duration(ms) * time.Millisecond, rest: bytes.Clone(rest)}
	}
	return verdict{err: parseResult(outcome).problem("the answer is not understood")}
}
