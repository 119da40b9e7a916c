package stream

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
)

func TestRenewalOvertakesPacedCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stream{
			open:       map[int64]chan verdict{},
			pacedSlots: make(chan struct{}, maxUnread),
			gone:       make(chan struct{}),
		}
		s.writing = true // so the lines stay in s.lines
		const calls = 3 * maxUnread
		errs := make(chan error, calls+1)
		request := func(paced bool) {
			_, _, err := Calls{s}.Request(func(b []byte) []byte { return b }, paced)
			errs <- err
		}
		wantLines := func(want int, when string) {
			t.Helper()
			synctest.Wait()
			if got := bytes.Count(s.lines, []byte{'\n'}); got != want {
				t.Errorf("%d lines are sent %s, want %d", got, when, want)
			}
		}
		for range calls {
			go request(true)
		}
		wantLines(maxUnread, "before the renewal")
		go request(false)
		wantLines(maxUnread+1, "with the renewal")

		s.dispatchAnswers(fmt.Appendf(nil, "%d\t500\n", s.tag)) // the earlier calls still wait for their commit
		if err := <-errs; err != nil {
			t.Errorf("the renewal got %v", err)
		}
		wantLines(2*maxUnread+1, "after its answer")

		close(s.gone)
		for _, answer := range s.open {
			answer <- verdict{err: errHungUp}
		}
		for range calls {
			if err := <-errs; !errors.Is(err, errHungUp) {
				t.Errorf("a call got %v after the end of the stream", err)
			}
		}
	})
}
