package ledger_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

func TestReplyOfExactly80KiBKeepsItsBody(t *testing.T) {
	head := []byte("201")
	for size, wantBody := range map[int]bool{80 << 10: true, 80<<10 + 1: false} {
		cluster := new(memory.Cluster)
		s := ledger.New(cluster.Promote(false)).NewSession()
		reply := delivery.Reply{Head: head, Body: make([]byte, size-len(head))}

		must(s.Call(ledger.Call{Op: ledger.OpBegin, Workflow: "orders", Message: "o-17", Fingerprint: "f"}))
		must(s.Call(ledger.Call{Op: ledger.OpEnd, Mode: ledger.Completed, Reply: reply}))

		if hasBody := len(cluster.Records()[0].Reply.Body) > 0; hasBody != wantBody {
			t.Errorf("a reply of %d bytes keeps its body = %v, want %v", size, hasBody, wantBody)
		}
	}
}

func TestExactly4096ConsumersMayReport(t *testing.T) {
	l := ledger.New(new(memory.Cluster).Promote(false))
	s := l.NewSession()
	report := func(consumer uint64) error {
		_, err := s.Call(ledger.Call{Op: ledger.OpSource, Mode: ledger.Reading, Delivery: consumer, Workflow: "orders"})
		return err
	}

	for consumer := range uint64(4096) {
		if err := report(consumer); err != nil {
			t.Fatalf("error for the consumer %d = %v, want nil", consumer, err)
		}
	}

	if err := report(4096); err == nil {
		t.Error("a further consumer may report, want an error")
	}
	if err := report(0); err != nil {
		t.Errorf("error for the next report of a known consumer = %v, want nil", err)
	}
}

func TestExactly500BytesOfASourcesErrorAreKept(t *testing.T) {
	for size, wantWhole := range map[int]bool{500: true, 501: false} {
		l := ledger.New(new(memory.Cluster).Promote(false))
		text := strings.Repeat("x", size)

		report := ledger.Call{Op: ledger.OpSource, Mode: ledger.Reading, Workflow: "orders", Error: text}
		must(l.NewSession().Call(report))

		if got := l.Sources()[0].Error; (got == text) != wantWhole {
			t.Errorf("%d of %d bytes are kept, want all = %v", len(got), size, wantWhole)
		}
	}
}

// withFailedMessages returns a session in which messages with ids of the given size have failed beside Resume.
func withFailedMessages(count, idSize int) *ledger.Session {
	s := ledger.New(new(memory.Cluster).Promote(false)).NewSession()
	must(s.Call(ledger.Call{Op: ledger.OpDue, Workflow: "orders"}))

	for i := range count {
		must(s.Call(ledger.Call{Op: ledger.OpBegin, Workflow: "orders", Message: fmt.Sprintf("%0*d", idSize, i)}))
		must(s.Call(ledger.Call{Op: ledger.OpEnd, Mode: ledger.Failed, Error: "the carrier is closed"}))
	}
	return s
}

func TestDueMessagesFillExactly256KiB(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Each entry takes 128 bytes, so 2,048 of them fit.
		s := withFailedMessages(2049, 128-len(`{"id":""},`))
		time.Sleep(time.Hour)

		if due := must(s.Call(ledger.Call{Op: ledger.OpDue, Workflow: "orders"})).Due; len(due) != 2048 {
			t.Errorf("%d of 2,049 messages are listed, want 2,048", len(due))
		}
	})
}

func TestReportedMessagesEndWithTheFirstBeyond256KiB(t *testing.T) {
	// Each entry takes 128 bytes, so 2,048 of them fit.
	s := withFailedMessages(2050, 128-len(`"",`))

	if ids := must(s.Call(ledger.Call{Op: ledger.OpReported, Workflow: "orders"})).Reported; len(ids) != 2049 {
		t.Errorf("%d of 2,050 messages are listed, want 2,049", len(ids))
	}
}
