package mirror

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// report makes these calls for one message of the workflow "orders", in a session that ends afterwards.
func (s *side) report(t *testing.T, id string, calls ...call.Call) {
	t.Helper()
	session := s.ledger.NewSession()
	defer session.Close()

	for _, c := range calls {
		if template, isBegin := c.(*call.BeginReport); isBegin {
			begin := *template
			begin.Workflow = "orders"
			begin.Message = id
			c = &begin
		}
		if a, err := session.Call(c); err != nil || a.State != "" {
			t.Fatalf("%s of %s: %q, %v", call.Operation(c), id, a.State, err)
		}
	}
}

var (
	beginAgain   = &call.BeginReport{}
	beginOnce    = &call.BeginReport{Once: true}
	endCompleted = &call.End{Outcome: call.Completed}
	endFailed    = &call.End{Outcome: call.Failed, Error: "no stock"}
)

func TestReportedMessageHasTheFormOf0130(t *testing.T) {
	a, b := pair(t)
	a.report(t, "o-1",
		&call.BeginReport{Payload: []byte("spoon"), Stamp: "17", Redelivers: true},
		&call.Publish{Name: "ship", Run: "1", Parcel: "p-1", Digest: "d"},
		&call.PublishEnd{Run: "1", Outcome: call.Completed},
		&call.Step{Name: "pack", Run: "2", Kind: "service"},
		&call.Publish{Name: "ship", Run: "3", Parcel: "p-2"})

	got, _ := b.Get("o-1")
	want := Message{
		ID: "o-1", Workflow: "orders", Step: "ship", State: InFlight, Attempts: 1, Epoch: 1,
		Started: got.Started, Updated: got.Updated, Begun: got.Begun,
		Payload: []byte("spoon"), Stamp: "17", Repeats: true, Digests: []string{"d"}, Parcels: []string{"p-1", "p-2"},
		Steps: []Step{
			{"ship", profiler.Producer, profiler.Completed, 2, 1},
			{"pack", profiler.Service, profiler.Started, 3, 1},
			{"ship", profiler.Producer, profiler.Started, 4, 1},
		},
	}

	withoutTrace := got.envelope() // That release skips the trace.
	withoutTrace.DropTrace()
	withoutTrace.SetStory(nil) // The closed session has added its end to the story, which the slave may not have yet.
	got.private = withoutTrace.Private
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the slave has\n%+v, want\n%+v", got, want)
	}

	parcel, _ := b.Get("p-2")
	if left := b.InFlight(); len(left) != 1 || parcel.PartOf != "o-1" || !parcel.Doubt("ship") || !b.Seen("p-1") {
		t.Errorf("in flight are %+v, and the second parcel is %+v", left, parcel)
	}

	must(t, a.Settle("o-1", Done))
	if !a.Seen("p-2") {
		t.Error("the parcel in doubt is not settled with its order")
	}
}

func TestNextAttemptKeepsWhatIsStored(t *testing.T) {
	a, _ := pair(t)
	stored := Message{
		ID: "o-1", Workflow: "mails", State: InFlight, Attempts: 2, Payload: []byte("spoon"), Stamp: "17",
		Digests: []string{"d"}, DoneBy: []string{"audit"}, Repeated: []string{"mail"}, Parcels: []string{"p-1"},
		Repeats: true, Redone: true,
		Steps: []Step{{"mail", profiler.Producer, profiler.Panicked, 5, 1}, {"pack", profiler.Service, 1, 6, 2}},
	}
	envelope := stored.envelope()
	r := envelope.Record()
	r.Report.Stranded = true
	envelope.SetRecord(&r, new([]byte))
	value, _ := envelope.MarshalBinary()
	must(t, a.named.PutInFlight(t.Context(), "o-1", value))
	a.report(t, "o-1", beginAgain)

	got, _ := a.Get("o-1")
	want := stored
	want.Workflow, want.Step, want.Attempts = "orders", "orders", 3
	want.Steps = []Step{{"mail", profiler.Producer, profiler.Failed, 2, 1}}
	want.Started, want.Updated, want.Epoch, want.Begun = got.Started, got.Updated, 1, got.Begun
	want.private = got.private
	if !reflect.DeepEqual(got, want) || got.Delivered() {
		t.Errorf("got\n%+v, want\n%+v", got, want)
	}
	if report := recordOfMessage(got).Report; report.DoubtOf != "mails" || !report.Stranded {
		t.Errorf("the report is %+v, want a stranded one with a doubt of mails", report)
	}
	if story := codec.StoryOf(recordOfMessage(got)); len(story.Attempts) != 2 {
		t.Errorf("the history is %+v, want the attempts 2 and 3", story)
	}
}

func TestParcelKeepsAnEntryOfTheUser(t *testing.T) {
	a, _ := pair(t)
	must(t, a.named.Put(t.Context(), "customer-7", []byte("credit=100")))
	a.report(t, "o-1", beginAgain,
		&call.Publish{Name: "mail", Parcel: "customer-7"},
		&call.PublishEnd{Outcome: call.Completed})

	if e, _ := a.named.Get("customer-7"); string(e.Value) != "credit=100" || !a.Seen("customer-7") {
		t.Errorf("the entry is %q, and the parcel is seen: %v", e.Value, a.Seen("customer-7"))
	}
}

func TestReportedMessageReplacesAnEntryOfTheUserButNoRun(t *testing.T) {
	a, _ := pair(t)
	stored := Message{ID: codec.RunPrefix + "r", State: InFlight, Payload: []byte(codec.FlowMark + "1}")}
	run, _ := stored.MarshalBinary()
	must(t, a.named.PutInFlight(t.Context(), codec.RunPrefix+"r", run))
	must(t, a.named.PutInFlight(t.Context(), "job", []byte("text")))

	a.report(t, "job", beginAgain, endCompleted)
	begin := &call.BeginReport{Workflow: "orders", Message: codec.RunPrefix + "r"}
	if _, err := a.ledger.NewSession().Call(begin); err == nil || !a.Seen("job") {
		t.Errorf("the id of a run gets %v, and the user's entry is done: %v", err, a.Seen("job"))
	}
}

func TestFullCacheRefusesTheStartOfAReportedMessage(t *testing.T) {
	a := start(t, "a", func(cfg *cache.Config) { cfg.MaxInFlight = 2 })
	a.promote(t, 1)
	session := a.ledger.NewSession()
	defer session.Close()

	for i, want := range []error{nil, nil, cache.ErrFull} {
		c := new(*beginAgain)
		c.Delivery, c.Workflow, c.Message = uint64(i), "orders", fmt.Sprint("o-", i)
		if _, err := session.Call(c); !errors.Is(err, want) {
			t.Errorf("message %d gets %v, want %v", i, err, want)
		}
	}
	if st := a.Stats(); st.Full != 1 || st.InFlight != 2 {
		t.Errorf("the counters are %+v", st)
	}
}

func TestPayloadThatDoesNotFitIsLeftOut(t *testing.T) {
	a, _ := pair(t)
	for size, want := range map[int]int{cache.MaxValue - 1000: cache.MaxValue - 1000, cache.MaxValue - 10: 0} {
		begin := new(*beginAgain)
		begin.Payload = make([]byte, size)
		a.report(t, fmt.Sprint(size), begin)
		if m, ok := a.Get(fmt.Sprint(size)); !ok || len(m.Payload) != want {
			t.Errorf("a payload of %d bytes is stored with %d, want %d", size, len(m.Payload), want)
		}
	}
}

func TestCacheWithoutReplicationRefusesOnlyProducers(t *testing.T) {
	a := start(t, "a", func(cfg *cache.Config) {
		cfg.Caches = []cache.Spec{{Name: cache.DefaultName, Eternal: true, LocalPuts: true, LocalUpdates: true}}
	})
	a.promote(t, 1)
	a.report(t, "o-1", beginAgain, endFailed, beginAgain, endCompleted)

	session := a.ledger.NewSession()
	defer session.Close()
	_, err := session.Call(&call.BeginReport{Workflow: "orders", Message: "o-2"})
	must(t, err)
	if _, err := session.Call(&call.Publish{Name: "ship"}); !errors.Is(err, cache.ErrNoReplica) {
		t.Errorf("the producer gets %v, want ErrNoReplica", err)
	}
}

// startSmall returns a master whose cache keeps ten finished messages.
func startSmall(t *testing.T) *side {
	s := start(t, "a", func(cfg *cache.Config) {
		cfg.Caches = []cache.Spec{{Name: cache.DefaultName, Eternal: true, MaxEntries: 10}}
	})
	s.promote(t, 1)
	return s
}

func TestOnlyMessagesUnderOnceAreArchived(t *testing.T) {
	a := startSmall(t)
	start(t, "b", nil).follow(t, a, 1)
	a.report(t, "once", beginOnce, endCompleted)
	a.report(t, "odd (orders)", beginOnce, endCompleted)
	a.report(t, "failed", beginOnce, endFailed)
	a.report(t, "plain", beginAgain, endCompleted)
	for i := range 30 {
		a.report(t, fmt.Sprint(i), beginAgain, endCompleted)
	}

	for id, want := range map[string]ledger.AnswerState{
		"once": ledger.AnswerCompleted, "odd (orders)": ledger.AnswerCompleted, "odd": "", "failed": "", "plain": "",
	} {
		_, isStored := a.Get(id)
		session := a.ledger.NewSession()
		got, err := session.Call(&call.BeginReport{Once: true, Workflow: "orders", Message: id})
		session.Close()
		if isStored || err != nil || got.State != want {
			t.Errorf("%s is stored: %v, and gets %q, %v, want %q", id, isStored, got.State, err, want)
		}
	}
}
