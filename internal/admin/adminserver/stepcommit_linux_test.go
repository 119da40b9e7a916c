package adminserver

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

// notifyingSteps has a ledger whose callbacks the test calls, as the cache does.
type notifyingSteps struct {
	gatedSteps
	*memory.Store
	callbacks chan func(isCommitted bool)
}

func newNotifyingSteps(cluster *memory.Cluster) *notifyingSteps {
	return &notifyingSteps{Store: cluster.Promote(false), callbacks: make(chan func(bool), 1)}
}

func (n *notifyingSteps) AfterCommit(then func(isCommitted bool)) { n.callbacks <- then }

func (n *notifyingSteps) OpenSession(int) ledger.Server { return ledger.New(n).NewSession() }

// publishLines returns the lines of a producer that waits for its commit.
func publishLines(n uint64) string {
	begin := &call.BeginReport{Delivery: n, Workflow: "orders", Message: fmt.Sprint("o-", n)}
	publish := &call.Publish{Delivery: n, Name: "ship", Run: "1"}
	return fmt.Sprintf("0\t%s\n%d\t%s\n", call.Append(nil, begin), n, call.Append(nil, publish))
}

// A pipe has no room until the program reads, so the test would hang if the callback waited for it.
func TestCallbackAnswersWithoutWaitingForTheProgram(t *testing.T) {
	for _, c := range []struct {
		name        string
		isCommitted bool
		isDeposed   bool
		want        string
		wantWaits   int
	}{
		{name: "the commit succeeds", isCommitted: true, want: "1\t3600000\n"},
		{name: "the commit takes long", want: "1\t3600000\n", wantWaits: 1},
		{name: "the lease has ended", isCommitted: true, isDeposed: true, want: "1\t{", wantWaits: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				waits := 0
				cluster := &memory.Cluster{BeforeCommit: func() error {
					waits++
					return nil
				}}
				steps := newNotifyingSteps(cluster)
				s := piped(t, steps)

				_, _ = io.WriteString(s, publishLines(1))
				callback := <-steps.callbacks
				if c.isDeposed {
					cluster.Promote(false)
				}
				callback(c.isCommitted)

				answer, err := s.in.ReadString('\n')
				if !strings.HasPrefix(answer, c.want) || waits != c.wantWaits {
					t.Errorf("the answer is %q, %v after %d waits; want %q after %d",
						answer, err, waits, c.want, c.wantWaits)
				}
			})
		})
	}
}

func TestCallbackAnswersOnASocket(t *testing.T) {
	steps := newNotifyingSteps(new(memory.Cluster))
	path, _ := serve(t, newFakeNode(), func(s *Server) { s.cfg.Steps = steps })
	s, _ := requestUpgrade(t, path)

	_, _ = io.WriteString(s, publishLines(1))
	(<-steps.callbacks)(true)

	_ = s.SetReadDeadline(time.Now().Add(time.Minute))
	s.exchange("", "1", "\t3600000\n")
}
