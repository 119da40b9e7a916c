package ledger_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

func TestLeaseExcludesWhatARenewalWouldRefuse(t *testing.T) {
	l := ledger.New(new(memory.Cluster).Promote(false))
	s := l.NewSession()
	defer s.Close()
	begin := func(number uint64, id string) {
		must(s.Call(&call.Begin{Delivery: number, Workflow: "rows", Message: id}))
	}

	begin(1, "of the last term")
	l.Open()
	begin(2, "cancelled")
	begin(3, "running")
	if err := l.Cancel("cancelled"); err != nil {
		t.Fatal(err)
	}

	a := must(s.Call(&call.Lease{}))
	slices.Sort(a.Excluded)
	if got, want := string(a.AppendLine(nil)), "\t"+`{"excluded":[1,2]}`; got != want || a.Left <= 0 {
		t.Errorf("the answer is %q with %v left, want %q with some time", got, a.Left, want)
	}

	l.End()
	if _, err := s.Call(&call.Lease{}); !errors.Is(err, ledger.ErrNotMaster) {
		t.Errorf("after the term the error is %v, want ErrNotMaster", err)
	}
}
