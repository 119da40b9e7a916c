package mirror

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/report"
	"github.com/interlok-ha/interlok-ha/profiler"
)

var errClosed = errors.New("the carrier is closed")

func fail(context.Context) error { return errClosed }

// takeOver makes b the master in place of a, which dies. It returns a new slave of b.
func takeOver(t *testing.T, a, b *side, epoch uint64) (c *side) {
	a.settled(t)
	a.stop()
	b.promote(t, epoch)
	b.Reset()
	c = start(t, fmt.Sprint("c", epoch), nil)
	c.follow(t, b, epoch)
	return c
}

// wantRecord compares the state, attempts, order, parcels, doubt and repeats of an id.
func (s *side) wantRecord(t *testing.T, id, want string) {
	t.Helper()
	s.settled(t)
	m, _ := s.Get(id)
	got := fmt.Sprintf("%v %d %q %v %v %v", m.State, m.Attempts, m.PartOf, m.Parcels, m.Doubt(""), m.Repeated)
	if got != want {
		t.Errorf("%s is %s, want %s", id, got, want)
	}
}

// leaveSecondParcel returns a master that has inherited o-1, whose parcel p-1 is out and whose parcel p-2 may be.
func leaveSecondParcel(t *testing.T) (master, slave *side) {
	a, b := pair(t)
	ship := a.profiler.Producer("ship", profiler.Fence())
	ctx, _ := a.profiler.Workflow("orders").Begin(t.Context(), "o-1")
	must(t, ship.Do(ctx, "p-1", succeed))
	ship.Begin(ctx, "p-2")
	return b, takeOver(t, a, b, 2)
}

func TestSuccessorFindsAParcelAndInheritsOnlyItsOrder(t *testing.T) {
	b, _ := leaveSecondParcel(t)
	b.wantRecord(t, "o-1", `in-flight 1 "" [p-1 p-2] true []`)
	b.wantRecord(t, "p-1", `done 1 "" [] false []`)
	b.wantRecord(t, "p-2", `in-flight 1 "o-1" [] true []`)
	if left := b.InFlight(); len(left) != 1 {
		t.Errorf("it inherits %+v", left)
	}
}

func TestParcelInDoubtIsSettledWithItsOrder(t *testing.T) {
	const done, failed = `done 1 "o-1" [] false []`, `failed 1 "o-1" [] true []`
	run := func(workflow string, fn func(context.Context) error) func(*side) error {
		return func(s *side) error { return s.profiler.Workflow(workflow).Do(context.Background(), "o-1", fn) }
	}

	for name, tt := range map[string]struct {
		end  func(*side) error
		want string
	}{
		"completed":            {run("orders", succeed), done},
		"failed":               {run("orders", fail), failed},
		"completed by another": {run("notes", succeed), failed},
		"settled":              {func(s *side) error { return s.Settle("o-1", Done) }, done},
		"cancelled":            {func(s *side) error { return s.Cancel("o-1") }, failed},
	} {
		t.Run(name, func(t *testing.T) {
			b, _ := leaveSecondParcel(t)
			_ = tt.end(b)
			b.wantRecord(t, "p-2", tt.want)
			b.wantRecord(t, "p-1", `done 1 "" [] false []`)
		})
	}
}

func TestParcelInDoubtEndsWithTheDeliveryOfItsOrder(t *testing.T) {
	const done, failed = `done 1 "o-1" [] false []`, `failed 1 "o-1" [] true []`
	reject := func(context.Context) error { return profiler.Permanent(errClosed) }
	deliver := func(s *side, workflow string, fn func(context.Context) error) error {
		return s.profiler.Workflow(workflow).Deliver(context.Background(), "o-1", fn)
	}

	t.Run("completed at the second attempt", func(t *testing.T) {
		b, _ := leaveSecondParcel(t)
		_ = deliver(b, "orders", fail)
		b.wantRecord(t, "p-2", `in-flight 1 "o-1" [] true []`)
		must(t, deliver(b, "orders", succeed))
		b.wantRecord(t, "p-2", done)
		b.wantRecord(t, "o-1", `done 3 "" [] false []`)
	})

	t.Run("rejected", func(t *testing.T) {
		b, _ := leaveSecondParcel(t)
		_ = deliver(b, "orders", reject)
		b.wantRecord(t, "p-2", failed)
		b.wantRecord(t, "p-1", `done 1 "" [] false []`)
	})

	t.Run("completed by another workflow", func(t *testing.T) {
		b, c := leaveSecondParcel(t)
		b.profiler.Workflow("notes").Begin(t.Context(), "o-1")
		takeOver(t, b, c, 3)
		must(t, deliver(c, "notes", succeed))
		c.wantRecord(t, "p-2", failed)
	})

	t.Run("cancelled", func(t *testing.T) {
		b, _ := leaveSecondParcel(t)
		_ = deliver(b, "orders", fail)
		must(t, b.ledger.Cancel("o-1"))
		b.wantRecord(t, "p-2", failed)
	})
}

func TestOnlyAParcelThatBeginsAgainIsRepeated(t *testing.T) {
	for parcel, want := range map[string]string{"p-1": "[ship]", "p-2": "[ship]", "p-3": "[]"} {
		for _, options := range [][]profiler.StepOption{nil, {profiler.Fence()}} {
			b, _ := leaveSecondParcel(t)
			must(t, b.profiler.Workflow("orders").Do(t.Context(), "o-1", func(ctx context.Context) error {
				return b.profiler.Producer("ship", options...).Do(ctx, parcel, succeed)
			}))
			b.wantRecord(t, "o-1", `done 2 "" [] false `+want)
		}
	}
}

func TestParcelIsFoundAfterAFailureAndLeavesNoDoubtAfterARefusal(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(t, 1)
	ctx, order := a.profiler.Workflow("orders").Begin(t.Context(), "o-1")
	defer order.End(nil)
	if a.profiler.Producer("ship", profiler.Fence()).Do(ctx, "refused", succeed) == nil {
		t.Fatal("a fence passes without a slave")
	}
	a.wantRecord(t, "refused", `failed 1 "o-1" [] false []`)
	a.wantRecord(t, "o-1", `in-flight 1 "" [] false []`)

	start(t, "b", nil).follow(t, a, 1)
	_ = a.profiler.Producer("ship", profiler.Fence()).Do(ctx, "failed", fail)
	a.wantRecord(t, "failed", `failed 1 "o-1" [] true []`)
}

func TestAnotherWorkflowFinishesAMessageAndKeepsItsDoubt(t *testing.T) {
	a, b := pair(t)
	ctx, _ := a.profiler.Workflow("payments").Begin(t.Context(), "o-1")
	a.profiler.Producer("charge", profiler.Fence()).Begin(ctx, "")
	takeOver(t, a, b, 2)

	notes := b.profiler.Workflow("notes")
	_ = notes.Do(t.Context(), "o-1", fail)
	b.wantRecord(t, "o-1", `failed 2 "" [] true []`)
	for attempt := 3; attempt <= 4; attempt++ {
		must(t, notes.Do(t.Context(), "o-1", succeed))
		b.wantRecord(t, "o-1", fmt.Sprintf(`done %d "" [] true []`, attempt))
	}
	must(t, b.profiler.Workflow("payments", profiler.Once()).Do(t.Context(), "o-1", func(ctx context.Context) error {
		return b.profiler.Producer("charge", profiler.Fence()).Do(ctx, "", succeed)
	}))
	b.wantRecord(t, "o-1", `done 5 "" [] false [charge]`)
}

func TestInheritedMessageThatFailsIsReportedUntilItIsDone(t *testing.T) {
	b, c := leaveSecondParcel(t)
	want := func(s *side, ids ...string) {
		t.Helper()
		if s.settled(t); !slices.Equal(s.Deliveries().Dropped(), ids) {
			t.Errorf("dropped are %q, want %q", s.Deliveries().Dropped(), ids)
		}
	}
	want(b)
	for _, id := range []string{"o-1", "o-1", "new"} {
		_ = b.profiler.Workflow("orders").Do(t.Context(), id, fail)
		want(b, "o-1")
	}
	takeOver(t, b, c, 3)
	want(c, "o-1")
	must(t, c.profiler.Workflow("orders").Do(t.Context(), "o-1", succeed))
	want(c)
}

func TestMessageStaysInFlightIfItsPermitHasExpired(t *testing.T) {
	a, _ := pair(t)
	orders := a.profiler.Workflow("orders", profiler.Once())
	_ = orders.Do(t.Context(), "o-1", func(context.Context) error { return report.ErrNoTime })
	a.wantRecord(t, "o-1", `in-flight 1 "" [] false []`)
	must(t, orders.Do(t.Context(), "o-1", succeed))
	a.wantRecord(t, "o-1", `done 2 "" [] false []`)
}

// Release 0.4.0 stops reading at the first tag that it does not know, and ignores unknown flags.
func TestParcelsAndDoubtFollowTheFieldsOf040(t *testing.T) {
	m := Message{ID: "m", State: Failed, Instance: "a", Repeated: []string{"ship"}}
	old, err := m.MarshalBinary()
	must(t, err)
	m.stranded, m.Parcels, m.PartOf, m.doubtOf = true, []string{"p"}, "o", "w"
	b, err := m.MarshalBinary()
	if want := string(old) + "\x04\x04\x00\x06\x01\x01p\x08\x01o\x09\x01w"; err != nil || string(b) != want {
		t.Fatalf("got %q, %v, want %q", b, err, want)
	}
	if got, err := Unmarshal(b); err != nil || !reflect.DeepEqual(got, m) {
		t.Errorf("it is decoded as %+v, %v", got, err)
	}
}

func TestWorkflowAcceptsAParcelThatWasSettledWithItsOrder(t *testing.T) {
	b, _ := leaveSecondParcel(t)
	must(t, b.Settle("o-1", Done))
	if !b.Seen("p-2") {
		t.Error("the parcel is not done")
	}
	must(t, b.profiler.Workflow("deliveries", profiler.Once()).Do(t.Context(), "p-2", succeed))
}

func TestWovenParcelEndsNoMessageOfItsOwn(t *testing.T) {
	b, _ := leaveSecondParcel(t)
	b.InFlight()
	_ = b.profiler.Workflow("orders").Do(t.Context(), "o-2", fail)
	for _, id := range []string{"o-1", "o-2", "p-2"} {
		must(t, b.profiler.Workflow("ship", profiler.Instance(report.OnlyParcel)).Do(t.Context(), id, succeed))
	}
	b.wantRecord(t, "o-1", `in-flight 1 "" [p-1 p-2] true []`)
	b.wantRecord(t, "o-2", `failed 1 "" [] false []`)
	b.wantRecord(t, "p-2", `done 1 "" [] false []`)
}

func TestParcelReplacesNoFailedMessage(t *testing.T) {
	a, _ := pair(t)
	_ = a.profiler.Workflow("orders").Do(t.Context(), "o-1", fail)
	a.settled(t)
	must(t, a.profiler.Workflow("reminders").Do(t.Context(), "batch", func(ctx context.Context) error {
		_ = a.profiler.Producer("mail", profiler.Fence()).Do(ctx, "o-1", fail)
		return nil
	}))
	a.wantRecord(t, "o-1", `failed 1 "" [] false []`)
}

func TestParcelIsRepeatedOnlyForAProducerThatHasBegunIt(t *testing.T) {
	for _, options := range [][]profiler.StepOption{nil, {profiler.Fence()}} {
		b, _ := leaveSecondParcel(t)
		must(t, b.profiler.Workflow("orders").Do(t.Context(), "o-1", func(ctx context.Context) error {
			call := func(name, id string) error { return b.profiler.Producer(name, options...).Do(ctx, id, succeed) }
			return errors.Join(call("mail", "p-1"), call("store", "p-3"), call("mail", "p-3"), call("store", "p-3"))
		}))
		b.wantRecord(t, "o-1", `done 2 "" [] false [store]`)
	}
}

func TestStartOfAParcelKeepsAnEntryOfTheUser(t *testing.T) {
	a, _ := pair(t)
	_, err := a.named.Write(t.Context(), "customer-7", []byte("credit=100"), false)
	must(t, err)
	_ = a.profiler.Workflow("orders").Do(t.Context(), "o-1", func(ctx context.Context) error {
		return a.profiler.Producer("mail", profiler.Fence()).Do(ctx, "customer-7", fail)
	})
	a.wantRecord(t, "o-1", `failed 1 "" [customer-7] true []`)
	if e, _ := a.named.Message("customer-7"); string(e.Value) != "credit=100" {
		t.Errorf("the entry is %q", e.Value)
	}
}

func TestOneFenceCommitsAGroupOfParcels(t *testing.T) {
	a, b := pair(t)
	ctx, _ := a.profiler.Workflow("orders").Begin(t.Context(), "o-1")
	a.profiler.Producer("ship", profiler.Fence()).Begin(delivery.WithMoreParcels(ctx, []string{"p-2", "p-3"}), "p-1")
	for _, id := range []string{"p-1", "p-2", "p-3"} {
		if parcel, _ := b.Get(id); parcel.PartOf != "o-1" || parcel.State != InFlight {
			t.Errorf("after the fence the slave has %s as %+v", id, parcel)
		}
	}
	a.wantRecord(t, "o-1", `in-flight 1 "" [p-1 p-2 p-3] true []`)
}

func TestRefusedGroupDisplacesNoParcelThatWasSent(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(t, 1)
	ctx, order := a.profiler.Workflow("orders").Begin(t.Context(), "o-1")
	defer order.End(nil)
	must(t, a.profiler.Producer("ship").Do(ctx, "sent", succeed))
	a.settled(t)
	var group []string
	for i := range maxParcels + 10 {
		group = append(group, fmt.Sprint("p-", i))
	}
	if a.profiler.Producer("ship", profiler.Fence()).Do(delivery.WithMoreParcels(ctx, group), "p", succeed) == nil {
		t.Fatal("a fence passes without a slave")
	}
	a.settled(t)
	if m, _ := a.Get("o-1"); !slices.Equal(m.Parcels, []string{"sent"}) {
		t.Errorf("the order lists the parcels %q", m.Parcels)
	}
}
