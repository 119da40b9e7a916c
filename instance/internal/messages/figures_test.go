package messages

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// shiftClock rewrites a message as if its master's clock had been off. Its age in the cache begins anew.
func (m *clocked) shiftClock(id string, by time.Duration) {
	e, _ := m.entries.PeekMessage(id)
	stored, err := codec.Decode(e.Value)
	check(m.t, err)

	stored.Started += by.Milliseconds()
	stored.Updated += by.Milliseconds()
	value, err := stored.MarshalBinary()
	check(m.t, err)
	_, err = m.entries.Write(m.t.Context(), id, value, e.InFlight)
	check(m.t, err)
}

func TestBothAgesOfAMessageHaveToMeetAFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newClocked(t)
		for id, offset := range map[string]time.Duration{"ahead": time.Hour, "behind": -time.Hour, "right": 0} {
			m.attempt(id, 0, call.Completed)
			m.shiftClock(id, offset)
		}

		fiveMinutes := 5 * time.Minute.Milliseconds()
		m.pass(7 * time.Second)
		m.wantIDs(admin.MessageQuery{OlderMs: fiveMinutes})
		m.wantIDs(admin.MessageQuery{NewerMs: fiveMinutes}, "ahead", "right")

		m.pass(6 * time.Minute)
		m.wantIDs(admin.MessageQuery{NewerMs: fiveMinutes})
		for _, row := range m.wantIDs(admin.MessageQuery{OlderMs: fiveMinutes}, "ahead", "behind", "right").Messages {
			if row.AgeMs != 367_000 {
				t.Errorf("%s has the age %d ms, want 367 s", row.ID, row.AgeMs)
			}
		}
	})
}

func TestInterruptedAttemptLastsUntilTheEndOfItsTermOnAnyClock(t *testing.T) {
	for _, offset := range []time.Duration{0, -10 * time.Minute, 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			m := newClocked(t)
			m.pass(20 * time.Minute)
			delivery := m.begin("o-1")
			m.effect(delivery, "charge", "", 3*time.Second, call.Completed)
			m.call(&call.Effect{Delivery: delivery, Name: "ship"})
			m.shiftClock("o-1", offset)
			m.pass(4 * time.Second)

			// The attempt counts once, although two masters find it, and the second one continues it.
			for range 2 {
				m.killMaster(2 * time.Minute)
				m.CountInterrupted(t.Context())
			}
			m.attempt("o-1", time.Second, call.Completed)

			var got []string
			for _, row := range m.report().Steps {
				got = append(got, fmt.Sprint(row.Step, " ", row.Runs, row.Failures, row.Interrupted, row.TotalUs))
			}
			want := []string{" 2 1 1 8000000", "ship 2 1 1 5000000", "charge 1 0 0 3000000"}
			if !slices.Equal(got, want) {
				t.Errorf("with a clock that is off by %v the profile is %q, want %q", offset, got, want)
			}

			d, err := m.Show(t.Context(), admin.MessageRef{ID: "o-1"}, false)
			check(t, err)
			start, ship, end := d.Story[0], d.Story[2], d.Story[3]
			if ship.TookUs != 4e6 || d.TookUs != 7e6 || end.Time.Sub(start.Time.Time) != 7*time.Second {
				t.Errorf("with a clock that is off by %v the message is %+v, want 4 s of 7 s in ship", offset, d)
			}
		})
	}
}

// Scripts cancel what a list selects by duration, so a try that is running or was interrupted is only in its note.
func TestTimeSoFarSelectsOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newClocked(t)
		m.call(&call.Effect{Delivery: m.begin("o-1"), Name: "ship"})
		m.wantIDs(admin.MessageQuery{SlowerThanUs: 30e6, AnyEnding: true}) // This summarises the block.
		m.pass(time.Minute)

		for _, wantSoFar := range []int64{60e6, 0} {
			for _, step := range []string{"", "ship"} {
				q := admin.MessageQuery{Step: step, SlowerThanUs: 30e6}
				if p := m.wantIDs(q); p.OtherEndings != 1 {
					t.Errorf("the note of %+v counts %d messages, want 1", q, p.OtherEndings)
				}

				q.AnyEnding = true
				if row := m.wantIDs(q, "o-1").Messages[0]; row.SoFarUs != wantSoFar || row.TookUs != 60e6-wantSoFar {
					t.Errorf("the row is %+v, want a minute, of which %d µs are its time so far", row, wantSoFar)
				}
			}
			m.killService()
			m.pass(time.Minute)
		}
	})
}

// A script that cancels the failed shipments must spare an order that only waits to be resumed.
func TestInterruptedStepSelectsOnceItsMessageGoesOn(t *testing.T) {
	kills := map[string]func(*clocked){
		"service": (*clocked).killService,
		"master":  func(m *clocked) { m.killMaster(time.Minute) },
	}
	for name, kill := range kills {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newClocked(t)
				m.call(&call.Effect{Delivery: m.begin("o-1"), Name: "ship"})
				m.pass(time.Second)
				kill(m)

				for _, q := range []admin.MessageQuery{{FailedStep: "ship"}, {FailedAttempt: true}} {
					if p := m.wantIDs(q); p.OtherEndings != 1 {
						t.Errorf("the note of %+v counts %d messages, want 1", q, p.OtherEndings)
					}
					q.AnyEnding = true
					m.wantIDs(q, "o-1")
				}

				m.attempt("o-1", time.Second, call.Completed)
				m.wantIDs(admin.MessageQuery{FailedStep: "ship"}, "o-1")
				m.wantIDs(admin.MessageQuery{FailedAttempt: true})
			})
		})
	}
}

// Thousands of runs may sleep for days, so a search reads only those whose time so far can meet its condition.
func TestSearchReadsAnUnfinishedRunOnlyOnceItIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newClocked(t)
		check(t, m.engine.Start(t.Context(), flowapi.Run{Workflow: "w", ID: "nap"}))
		wantReads := func(q admin.MessageQuery, want int) {
			t.Helper()
			_, summaries := m.summariseWith(t.Context(), true)
			got := 0
			for _, s := range summaries {
				got += s.times.estimate("", &timeTestsOf(&q)[0]).count
			}
			if got != want {
				t.Errorf("%+v reads %d runs, want %d", q, got, want)
			}
		}

		slow := admin.MessageQuery{SlowerThanUs: 30e6, AnyEnding: true}
		wantReads(slow, 0)

		m.pass(30 * time.Second)
		wantReads(slow, 1)
		wantReads(admin.MessageQuery{SlowerThanUs: 30e6, FromMs: 1}, 0)
		wantReads(admin.MessageQuery{FailedAttempt: true}, 0)
		m.wantIDs(slow, "flow/w/nap")
	})
}

func TestRecordKeepsItsExtremes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newClocked(t)
		delivery := m.begin("long")
		for i := range 60 {
			m.effect(delivery, "pack", fmt.Sprint(i), time.Duration(i%47)*time.Second/46, call.Completed)
		}
		m.effect(delivery, "pack", "lost", 0, call.Failed)
		m.effect(delivery, "invoice", "", 2*time.Second, call.Completed)
		m.call(&call.End{Delivery: delivery, Outcome: call.Completed})

		m.wantIDs(admin.MessageQuery{Step: "pack", SlowerThanUs: 1e6}, "long")
		m.wantIDs(admin.MessageQuery{Step: "invoice", SlowerThanUs: 2e6}, "long")
		m.wantIDs(admin.MessageQuery{FailedStep: "pack"}, "long")
		if p := m.wantIDs(admin.MessageQuery{Step: "pack", SlowerThanUs: 3e6}); p.TimesMissing != 0 {
			t.Errorf("%d messages lack their times, want none", p.TimesMissing)
		}

		earlier := admin.MessageQuery{FailedAttempt: true, FromMs: 1, ToMs: time.Now().UnixMilli()}
		m.pass(time.Second)
		began := time.Now()
		for _, seconds := range []time.Duration{1, 30, 1, 1, 1, 1, 1, 1, 1} {
			m.attempt("retried", seconds*time.Second, call.Failed)
			m.pass(time.Minute)
		}

		m.wantIDs(admin.MessageQuery{SlowerThanUs: 30e6}, "retried")
		if got := m.wantIDs(admin.MessageQuery{FailedAttempt: true}, "retried").Messages[0].Failures; got.Count != 9 {
			t.Errorf("the failures are %+v, want 9", got)
		}

		fifth := began.Add(4*time.Minute + 30*time.Second).UnixMilli()
		m.wantIDs(admin.MessageQuery{FailedAttempt: true, FromMs: fifth, ToMs: fifth + 60_000}, "retried")
		if p := m.wantIDs(earlier); p.TimesMissing != 0 {
			t.Errorf("a time before the order leaves out %d messages, want none", p.TimesMissing)
		}
	})
}
