package ledger_test

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

// callEffect begins a delivery, and asks for an effect in another goroutine. The channel receives that call's error.
func callEffect(t *testing.T, s *ledger.Session, delivery uint64) <-chan error {
	t.Helper()
	id := strconv.FormatUint(delivery, 10)
	if _, err := s.Call(&call.Begin{Delivery: delivery, Workflow: "w", Message: id}); err != nil {
		t.Fatal(err)
	}

	answered := make(chan error, 1)
	go func() {
		_, err := s.Call(&call.Effect{Delivery: delivery, Name: "ship"})
		answered <- err
	}()
	return answered
}

func TestACallJoinsNoCommitThatHasBegun(t *testing.T) {
	errSlaves := errors.New("the slaves are silent")
	for _, outcomes := range [][2]error{{nil, errSlaves}, {errSlaves, nil}} {
		synctest.Test(t, func(t *testing.T) {
			var c memory.Cluster
			commits := make(chan chan error, 2)
			c.BeforeCommit = func() error {
				outcome := make(chan error)
				commits <- outcome
				return <-outcome
			}
			s := ledger.New(c.Promote(false)).NewSession()

			early := callEffect(t, s, 1)
			firstCommit := <-commits
			late := callEffect(t, s, 2)
			synctest.Wait()

			firstCommit <- outcomes[0]
			if err := <-early; !errors.Is(err, outcomes[0]) {
				t.Errorf("the early call got %v, want %v", err, outcomes[0])
			}

			synctest.Wait()
			if len(late) > 0 {
				t.Fatalf("the late call got %v from a commit that began before its write", <-late)
			}

			secondCommit := <-commits
			secondCommit <- outcomes[1]
			if err := <-late; !errors.Is(err, outcomes[1]) {
				t.Errorf("the late call got %v, want %v", err, outcomes[1])
			}
		})
	}
}

func TestParallelCallsGetTheirOwnAnswers(t *testing.T) {
	const messages = 64
	synctest.Test(t, func(t *testing.T) {
		s := ledger.New(new(memory.Cluster).Promote(false)).NewSession()
		start := make(chan struct{})

		for n := range uint64(messages) {
			id := strconv.FormatUint(n, 10)
			begin := &call.Begin{Delivery: n + 1, Workflow: "w", Message: id}
			end := &call.End{Delivery: n + 1, Outcome: call.Completed}
			end.Reply.Body = []byte(id)
			for _, c := range []call.Call{begin, end} {
				if _, err := s.Call(c); err != nil {
					t.Fatal(err)
				}
			}

			go func() { // The repetition of a done message gets its reply after a commit.
				<-start
				if a, err := s.Call(begin); err != nil || string(a.Reply.Body) != id {
					t.Errorf("the message %s got the reply %q, %v", id, a.Reply.Body, err)
				}
			}()
		}

		close(start)
		synctest.Wait()
	})
}
