package messages

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// relay reports a message whose steps charge and ship took the given times.
func (m *master) relay(id string, charge, ship time.Duration) {
	m.t.Helper()
	ended := func(kind, name string, took time.Duration) admin.Step {
		return admin.Step{ID: id, Kind: kind, Step: name, Phase: admin.StepCompleted, TookUs: new(took.Microseconds())}
	}
	_, err := m.steps.Report(m.t.Context(), []admin.Step{
		{ID: id, Kind: admin.StepWorkflow, Step: "relay", Phase: admin.StepStarted},
		ended(admin.StepService, "charge", charge),
		ended(admin.StepService, "ship", ship),
		ended(admin.StepWorkflow, "relay", charge+ship),
	})
	m.must(err)
}

// wantListed checks the ids that the master and the slave list, and their order. It returns the slave's page.
func (m *master) wantListed(q admin.MessageQuery, want ...string) (p admin.MessagePage) {
	m.t.Helper()
	q.Limit = 100
	for _, a := range m.both() {
		p = a.List(m.t.Context(), q)
		var got []string
		for _, found := range p.Messages {
			got = append(got, found.ID)
		}
		if !slices.Equal(got, want) || p.Matches != len(want) {
			m.t.Fatalf("%+v lists %q of %d matches, want %q", q, got, p.Matches, want)
		}
	}
	return p
}

// dropTimes removes the times of a message's steps, as a cache does that runs short of memory.
func (m *master) dropTimes(id string) {
	m.t.Helper()
	e, _ := m.entries.PeekMessage(id)
	msg, err := codec.Decode(e.Value)
	m.must(err)

	msg.DropTrace()
	value, err := msg.MarshalBinary()
	m.must(err)
	_, err = m.entries.Write(m.t.Context(), id, value, e.InFlight)
	m.must(err)
}

func TestSlowestMessagesComeFirst(t *testing.T) {
	const minute = 60_000_000
	m := newMaster(t)
	m.relay("slow-charge", 3*time.Hour, time.Second)
	m.relay("slower-ship", time.Second, 2*time.Hour)
	m.relay("slow-ship", time.Second, 90*time.Minute)
	m.relay("quick", time.Second, 2*time.Second)

	p := m.wantListed(admin.MessageQuery{SlowerThanUs: minute}, "slow-charge", "slower-ship", "slow-ship")
	if took := p.Messages[0].TookUs; took < 180*minute || took > 181*minute {
		t.Errorf("the slowest message took %d µs, want three hours", took)
	}

	p = m.wantListed(admin.MessageQuery{Step: "ship", SlowerThanUs: 90 * minute}, "slower-ship", "slow-ship")
	if took := p.Messages[0].StepTookUs; took != 120*minute {
		t.Errorf("the slowest shipment took %d µs, want two hours", took)
	}

	m.wantListed(admin.MessageQuery{Step: "ship"}, "slower-ship", "slow-ship", "quick", "slow-charge")
	m.wantListed(admin.MessageQuery{Step: "ship", SlowerThanUs: 90*minute + 1}, "slower-ship")
	m.wantListed(admin.MessageQuery{Step: "ship", SlowerThanUs: minute, Search: "slow-"}, "slow-ship")
	m.wantListed(admin.MessageQuery{Step: "ship", State: admin.MessageFailed})

	q := admin.MessageQuery{Step: "ship", Limit: 1}
	m.must(q.After.Set(m.List(t.Context(), q).Next))
	if next := m.List(t.Context(), q); next.Messages[0].ID != "slow-ship" {
		t.Errorf("the second page has %q, want slow-ship", next.Messages[0].ID)
	}

	m.dropTimes("slower-ship")
	p = m.wantListed(admin.MessageQuery{Step: "ship", SlowerThanUs: minute}, "slow-ship")
	if p.TimesMissing != 1 {
		t.Errorf("%d messages lack their times, want 1", p.TimesMissing)
	}
}

// A list counts most matches from the summaries of the blocks, and has to agree with reading each message.
func TestSlowestOfManyBlocksAgreeWithAWalk(t *testing.T) {
	m := newMaster(t)
	for i := range 1000 {
		m.relay(fmt.Sprint("m", i), time.Duration(i+1)*time.Second, time.Duration(i*7919%1000+1)*time.Minute)
	}
	m.order("other", nil)
	m.dropTimes("m500")

	for _, q := range []admin.MessageQuery{
		{Step: "ship"},
		{Step: "ship", Workflow: "relay", SlowerThanUs: time.Hour.Microseconds()},
		{Step: "ship", Search: "m1"},
		{Step: "charge", FromMs: time.Now().Add(-5 * time.Hour).UnixMilli()},
	} {
		var want []int64
		m.Walk(t.Context(), q, func(found admin.Message) bool {
			want = append(want, found.StepTookUs)
			return true
		})
		slices.Sort(want)
		slices.Reverse(want)

		q.Limit = 2
		p := m.List(t.Context(), q)
		got := []int64{p.Messages[0].StepTookUs, p.Messages[1].StepTookUs}
		if p.Matches != len(want) || !slices.Equal(got, want[:2]) {
			t.Errorf("%+v lists %v of %d matches, want %v of %d", q, got, p.Matches, want[:2], len(want))
		}
	}
}

func TestSpanSelectsByTheEndOfAStep(t *testing.T) {
	m := newMaster(t)
	m.relay("early", time.Second, 2*time.Hour) // Its charge has ended two hours before its last change.
	m.relay("late", 2*time.Second, time.Second)
	hourAgo := time.Now().Add(-time.Hour).UnixMilli()

	m.wantListed(admin.MessageQuery{Step: "charge", FromMs: hourAgo}, "late")
	m.wantListed(admin.MessageQuery{Step: "charge", ToMs: hourAgo}, "early")
	m.wantListed(admin.MessageQuery{ToMs: hourAgo})
}

func TestLongestAttemptAndFailedStepSurviveARetry(t *testing.T) {
	m := newMaster(t)
	m.order("fine", nil)
	_ = m.profiler.Workflow("orders").Deliver(t.Context(), "retried", func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "ship", "", func(context.Context, string) (string, error) {
			time.Sleep(20 * time.Millisecond)
			return "", errors.New("timeout")
		})
		return err
	})
	m.order("retried", nil)

	p := m.wantListed(admin.MessageQuery{FailedStep: "ship"}, "retried")
	if got := p.Messages[0]; got.State != admin.MessageDone || got.TookUs < 20_000 {
		t.Errorf("the message is %s after %d µs, want done, and the time of its first attempt", got.State, got.TookUs)
	}
	m.wantListed(admin.MessageQuery{FailedAttempt: true}, "retried")
	m.wantListed(admin.MessageQuery{FailedStep: "charge"})

	// The story has the failure too.
	m.dropTimes("retried")
	m.dropTimes("fine")
	if p := m.wantListed(admin.MessageQuery{FailedStep: "ship"}, "retried"); p.TimesMissing != 0 {
		t.Errorf("%d messages may have failed unseen, want none", p.TimesMissing)
	}
}

func TestRunsAreSelectedByTheirTimes(t *testing.T) {
	m := newMaster(t)
	tasks := m.work()
	run := func(id, step string, ends ...flowapi.Report) flowapi.Task {
		m.start("w", id)
		task := <-tasks
		for i, end := range ends {
			m.step(task, fmt.Sprint(step, "#", i+1), end)
		}
		return task
	}
	completed := flowapi.Report{Op: flowapi.OpComplete}

	run("quoted", `say "hi"`, completed)
	run("failing", "ship", flowapi.Report{Op: flowapi.OpFail, Error: "no", Permanent: true})
	task := run("ended", "pack", completed, completed)
	_, err := m.engine.Report(t.Context(), flowapi.Report{Attempt: task.Attempt, Op: flowapi.OpGiveUp, Error: "no"})
	m.must(err)

	m.wantListed(admin.MessageQuery{Step: `say "hi"`}, "quoted")
	m.wantListed(admin.MessageQuery{FailedStep: "ship"}, "failing")
	m.wantListed(admin.MessageQuery{FailedStep: "pack"})
	m.wantListed(admin.MessageQuery{SlowerThanUs: 1}, "ended")

	got := m.wantListed(admin.MessageQuery{Step: "pack"}, "ended").Messages[0]
	if want := max(1, got.Updated.Sub(got.Started.Time).Microseconds()); got.TookUs != want {
		t.Errorf("the run took %d µs, want %d", got.TookUs, want)
	}

	var longest int64
	for _, e := range m.show("ended", false).Timeline {
		longest = max(longest, e.TookUs)
	}
	if got.StepTookUs != longest {
		t.Errorf("the step took %d µs, want %d", got.StepTookUs, longest)
	}
}

// The profile counts each end of a run that is no success as failed, and links that figure to this list.
func TestRunThatHasNotSucceededStaysListedAfterARetry(t *testing.T) {
	m := newMaster(t)
	tasks := m.work()
	failed := admin.MessageQuery{FailedAttempt: true}

	m.start("w", "r")
	task := <-tasks
	_, err := m.engine.Report(t.Context(), flowapi.Report{Attempt: task.Attempt, Op: flowapi.OpGiveUp, Error: "no"})
	m.must(err)
	m.wantListed(failed, "r")

	_, err = m.Retry(t.Context(), admin.MessageRef{Workflow: "w", ID: "r"})
	m.must(err)
	m.wantListed(failed, "r")

	m.start("w", "cancelled")
	m.wantListed(failed, "r")
	_, err = m.Cancel(t.Context(), admin.MessageRef{Workflow: "w", ID: "cancelled"})
	m.must(err)

	failed.Search = "cancelled"
	m.wantListed(failed, "cancelled")
}

// The profile counts a step as failed if the end of its program has cut it off. Its time selects nothing.
func TestStepThatWasCutOffIsListedAsFailed(t *testing.T) {
	m := newMaster(t)
	tasks := m.work()
	m.start("w", "run")
	task := <-tasks
	m.step(task, "pack#1", flowapi.Report{})
	m.step(task, "label#1", flowapi.Report{Op: flowapi.OpComplete}) // This stores the start of the other step.
	m.order("order", errCutOff)
	m.wantListed(admin.MessageQuery{FailedStep: "pack"})
	m.wantListed(admin.MessageQuery{FailedStep: "ship"})

	m.takeOver(2)
	m.wantListed(admin.MessageQuery{FailedStep: "pack"})
	m.wantListed(admin.MessageQuery{FailedStep: "pack", AnyEnding: true}, "run")

	m.order("order", nil)
	m.step(<-m.work(), "pack#1", flowapi.Report{Op: flowapi.OpComplete})

	for step, id := range map[string]string{"pack": "run", "ship": "order"} {
		m.wantListed(admin.MessageQuery{FailedStep: step}, id)
	}
	m.wantListed(admin.MessageQuery{FailedStep: "charge"})

	slow := admin.MessageQuery{Step: "ship", SlowerThanUs: time.Hour.Microseconds()}
	if p := m.wantListed(slow); p.TimesMissing != 0 {
		t.Errorf("%d messages lack their times, want none", p.TimesMissing)
	}
}

// BenchmarkLists measures the lists among 100,000 orders with two effects, of which 50 have shipped slowly. The first
// list after a start has to summarise all of them.
func BenchmarkLists(b *testing.B) {
	m := newMaster(b, keeping(1_000_000))
	m.order("o", nil)
	f, _ := m.get("o")
	r := f.StoredRecord()
	for n := range 100_000 {
		r.Key = fmt.Sprint("o-", n)
		r.Trace.Timings[1].Took = 30_000
		if n%2000 == 0 {
			r.Trace.Timings[1].Took = 20_000_000
		}

		f.SetRecord(&r, new([]byte))
		f.Updated++
		value, err := f.MarshalBinary()
		m.must(err)
		_, err = m.entries.Write(b.Context(), r.Key, value, false)
		m.must(err)
	}
	m.both()

	for name, q := range map[string]admin.MessageQuery{
		"newest":  {Limit: 50},
		"slowest": {Limit: 50, Step: "ship", SlowerThanUs: 5_000_000},
	} {
		list := func(b *testing.B) {
			if got := len(m.List(b.Context(), q).Messages); got != 50 {
				b.Fatalf("%d orders were listed, want 50", got)
			}
		}
		b.Run("first/"+name, func(b *testing.B) {
			for b.Loop() {
				m.summaries.blocks = nil
				list(b)
			}
		})
		b.Run("later/"+name, func(b *testing.B) {
			for b.Loop() {
				list(b)
			}
		})
	}
}
