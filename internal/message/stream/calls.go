package stream

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// maxUnwritten is how many bytes may wait to be written before unimportant calls are dropped.
const maxUnwritten = 8 << 20

// maxUnread limits how many paced calls, which are all but the renewals, may be sent without the instance having read
// them; see [Calls.Request]. The instance reads the lines in their order. Behind thousands of calls, the renewal of a
// permission to work would be answered only after that permission has expired.
const maxUnread = 512

var errHungUp = fmt.Errorf("%w: the instance has closed the connection, or does not answer", ErrUnreachable)

// newCall returns the channel for the answer to a call, if possible one from the pool. A call gets exactly one answer,
// so the channel of an answered one is empty.
func (s *stream) newCall() chan verdict {
	if answer, ok := s.answeredCalls.Get().(chan verdict); ok {
		return answer
	}
	return make(chan verdict, 1)
}

// Calls sends the calls of the ledger as lines of the program's stream. A call is never sent again, because the
// instance releases the program's messages when the stream ends.
type Calls struct{ s *stream }

// OpenCalls returns the calls on the stream to a socket, which it opens if necessary.
func OpenCalls(socket string) (Calls, error) {
	for {
		if err := upgrade(socket); err != nil {
			return Calls{}, err
		}

		mu.Lock()
		s := streams[socket]
		mu.Unlock()

		if s != nil {
			return Calls{s}, nil
		}
		time.Sleep(batchDelay) // another goroutine is opening the stream
	}
}

// Request sends a call, whose fields the given function appends, and waits for the answer. It returns the time for
// which the answer permits work, and the rest of the answer. A paced call first waits while [maxUnread] other paced
// calls are on their way.
func (c Calls) Request(fields func([]byte) []byte, paced bool) (left time.Duration, rest []byte, _ error) {
	s := c.s
	if paced {
		select {
		case s.pacedSlots <- struct{}{}:
		case <-s.gone:
			return 0, nil, errHungUp
		}
	}

	answer := s.newCall()
	defer s.answeredCalls.Put(answer)

	mu.Lock()
	if s.ended {
		mu.Unlock()
		return 0, nil, errHungUp
	}

	s.tag++
	s.open[s.tag] = answer
	if paced {
		s.unread = append(s.unread, s.tag)
	}

	s.appendCall(s.tag, fields)
	isLone := s.hasLoneCaller()
	s.send(true, isLone)

	readsItself := isLone && s.nobodyReads
	if readsItself {
		s.nobodyReads = false
	} else {
		s.wakeReader()
	}
	mu.Unlock()

	if readsItself {
		s.readUntil(answer)
	}
	v := <-answer
	return v.left, v.rest, v.err
}

// noteRead is called when the answer with this tag arrives. The instance reads lines in their order, so it has read all
// calls up to the tag, even those that it has not answered because they wait for a commit. noteRead frees their places
// in s.pacedSlots, so that further calls can be sent. The caller holds mu.
func (s *stream) noteRead(tag int64) {
	n := 0
	for ; n < len(s.unread) && s.unread[n] <= tag; n++ {
		<-s.pacedSlots
	}
	s.unread = slices.Delete(s.unread, 0, n)
}

// Post sends a call that gets no answer. If it is important, Post returns only when the call is written to the socket,
// so that the instance reads it even if this program is killed. Any other call is dropped if more than maxUnwritten
// bytes wait to be written.
func (c Calls) Post(fields func([]byte) []byte, important bool) {
	s := c.s
	mu.Lock()
	if s.ended || (!important && len(s.lines) > maxUnwritten) {
		mu.Unlock()
		return
	}

	s.appendCall(0, fields)
	writesAlone := len(s.open) == 0 && !s.hasManyCallers && !s.writing
	s.send(important, important && writesAlone)
	if !important || len(s.lines) == 0 {
		mu.Unlock()
		return
	}

	if s.written == nil {
		s.written = make(chan struct{})
	}
	written := s.written
	mu.Unlock()

	select {
	case <-written:
	case <-s.gone:
	}
}

// appendCall appends the line of a call. The caller holds mu.
func (s *stream) appendCall(tag int64, fields func([]byte) []byte) {
	b := append(strconv.AppendInt(s.lines, tag, 10), '\t')
	s.lines = append(fields(b), '\n')
}
