package ledger_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

func TestReplyOfExactly80KiBKeepsItsBody(t *testing.T) {
	head := []byte("201")
	for size, wantBody := range map[int]bool{80 << 10: true, 80<<10 + 1: false} {
		cluster := new(memory.Cluster)
		s := ledger.New(cluster.Promote(false)).NewSession()
		reply := delivery.Reply{Head: head, Body: make([]byte, size-len(head))}

		must(s.Call(&call.Begin{Workflow: "orders", Message: "o-17", Fingerprint: "f"}))
		must(s.Call(&call.End{Outcome: call.Completed, Reply: reply}))

		if hasBody := len(cluster.Records()[0].Reply.Body) > 0; hasBody != wantBody {
			t.Errorf("a reply of %d bytes keeps its body = %v, want %v", size, hasBody, wantBody)
		}
	}
}

// withFailedMessages returns a session in which messages with ids of the given size have failed beside Resume.
func withFailedMessages(count, idSize int) *ledger.Session {
	s := ledger.New(new(memory.Cluster).Promote(false)).NewSession()
	must(s.Call(&call.Due{Workflow: "orders"}))

	for i := range count {
		must(s.Call(&call.Begin{Workflow: "orders", Message: fmt.Sprintf("%0*d", idSize, i)}))
		must(s.Call(&call.End{Outcome: call.Failed, Error: "the carrier is closed"}))
	}
	return s
}

func TestDueMessagesFillExactly256KiB(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Each entry takes 128 bytes, so 2,048 of them fit.
		s := withFailedMessages(2049, 128-len(`{"id":""},`))
		time.Sleep(time.Hour)

		if due := must(s.Call(&call.Due{Workflow: "orders"})).Due; len(due) != 2048 {
			t.Errorf("%d of 2,049 messages are listed, want 2,048", len(due))
		}
	})
}

func TestReportedMessagesEndWithTheFirstBeyond256KiB(t *testing.T) {
	// Each entry takes 128 bytes, so 2,048 of them fit.
	s := withFailedMessages(2050, 128-len(`"",`))

	if ids := must(s.Call(&call.Reported{Workflow: "orders"})).Reported; len(ids) != 2049 {
		t.Errorf("%d of 2,050 messages are listed, want 2,049", len(ids))
	}
}
