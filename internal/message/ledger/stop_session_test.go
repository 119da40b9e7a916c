package ledger_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

func wantCall(t *testing.T, s *ledger.Session, c call.Call, want error) {
	t.Helper()
	if _, err := s.Call(c); !errors.Is(err, want) {
		t.Errorf("%s = %v, want %v", call.Append(nil, c), err, want)
	}
}

func beginOrder(delivery uint64, id string, grace time.Duration) call.Call {
	return &call.Begin{Delivery: delivery, Workflow: "orders", Message: id, Grace: grace}
}

func beginEffect(name string) call.Call {
	return &call.Effect{Delivery: 1, Name: name}
}

func TestDrainOfASessionLeavesTheOthersWorking(t *testing.T) {
	l := ledger.New(new(memory.Cluster).Promote(false))
	job, service := l.NewSession(), l.NewSession()
	wantCall(t, job, beginOrder(1, "invoice-1", 0), nil)
	wantCall(t, service, beginOrder(1, "order-1", 0), nil)

	job.Drain(time.Now(), time.Hour)
	for session, want := range map[*ledger.Session]error{job: ledger.ErrStopping, service: nil} {
		wantCall(t, session, beginEffect("charge"), want)
		wantCall(t, session, &call.Due{Workflow: "orders"}, want)
		wantCall(t, session, &call.Work{Number: 3}, want)

		a, _ := session.Call(&call.Lease{})
		if knowsStop := a.StopMs > 0; knowsStop != (session == job) {
			t.Errorf("StopMs = %d, want a time only for the job", a.StopMs)
		}
	}
	wantCall(t, job, beginOrder(2, "invoice-2", 0), ledger.ErrStopping)
	wantCall(t, service, beginOrder(2, "order-2", 0), nil)
}

func TestDrainOfASessionEndsWithItsTerm(t *testing.T) {
	l := ledger.New(new(memory.Cluster).Promote(false))
	s := l.NewSession()
	s.Drain(time.Now(), time.Hour)
	wantCall(t, s, beginOrder(1, "order-1", 0), ledger.ErrStopping)

	l.Open()
	wantCall(t, s, beginOrder(1, "order-1", 0), nil)
}

func TestEachGracePeriodBeginsWithItsOwnStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := ledger.New(new(memory.Cluster).Promote(false))
		l.SetGrace(5 * time.Second)
		job, service := l.NewSession(), l.NewSession()
		wantCall(t, job, beginOrder(1, "invoice-1", time.Hour), nil)
		wantCall(t, service, beginOrder(1, "order-1", time.Hour), nil)

		job.Drain(time.Now(), 9*time.Second)
		time.Sleep(5*time.Second - time.Nanosecond)
		wantCall(t, job, beginEffect("print"), nil)
		time.Sleep(time.Nanosecond)
		wantCall(t, job, beginEffect("mail"), ledger.ErrStopping)

		l.Drain(9 * time.Second)
		time.Sleep(5*time.Second - time.Nanosecond)
		wantCall(t, job, beginEffect("mail"), ledger.ErrStopping)
		wantCall(t, service, beginEffect("charge"), nil)
		time.Sleep(time.Nanosecond)
		wantCall(t, service, beginEffect("ship"), ledger.ErrStopping)
	})
}

// An embedded program may exit as soon as it has the refusal, and the instance ends with it.
func TestRefusalOfAnEmbeddedProgramIsCommitted(t *testing.T) {
	begin := &call.Begin{Delivery: 1, Workflow: "orders", Message: "o-1"}
	for name, refuse := range map[string]func(*ledger.Ledger){
		"with a live context":   func(l *ledger.Ledger) { wantCall(t, l.NewSession(), begin, ledger.ErrStopping) },
		"with an ended context": func(l *ledger.Ledger) { l.Refuse(begin) },
	} {
		cluster := new(memory.Cluster)
		l := ledger.New(cluster.Promote(false))
		wantCall(t, l.NewSession(), &call.Due{Workflow: "orders"}, nil)
		l.SetGrace(time.Minute)
		l.Drain(time.Minute)
		refuse(l)

		cluster.Promote(true) // The successor lacks all that was not committed.
		if got := cluster.Records(); len(got) != 1 {
			t.Errorf("after a refusal %s, the successor has %d records, want 1", name, len(got))
		}
	}
}

// The instance of a command outlives it, and commits the refused messages together.
func TestRefusalOfACommandAfterItsSignalNeedsNoCommit(t *testing.T) {
	l := ledger.New(new(memory.Cluster).Promote(false))
	s := l.NewSession()
	wantCall(t, s, &call.Due{Workflow: "orders"}, nil)
	l.SetGrace(time.Minute)
	l.Drain(time.Minute)

	if a, err := s.Apply(beginOrder(1, "o-1", 0)); !errors.Is(err, ledger.ErrStopping) || a.NeedsCommit() {
		t.Errorf("Apply = %+v, %v, want ErrStopping without a commit", a, err)
	}
}
