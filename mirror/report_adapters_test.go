package mirror

import (
	"bytes"
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/boottime"
	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestStampTellsMessagesWithOneIDApart(t *testing.T) {
	a, _ := pair(t)
	orders := a.profiler.Workflow("orders", profiler.Once())
	for i, tt := range []struct {
		id, stamp string
		runs      bool
	}{
		{"new", "1", true}, {"new", "1", false}, {"new", "", false}, {"new", "2", true}, {"new", "2", false},
		{"of 0.3.0", "", true}, {"of 0.3.0", "1", false},
	} {
		ctx, _ := delivery.New(t.Context(), delivery.Source{Stamp: tt.stamp})
		if err := orders.Do(ctx, tt.id, succeed); (err == nil) != tt.runs {
			t.Errorf("delivery %d, %+v: %v", i, tt, err)
		}
	}

	a.settled(t)
	if m, _ := a.Get("new"); m.Attempts != 1 || m.Redone {
		t.Errorf("the new message has inherited from the old one: %+v", m)
	}
	if n := len(a.tracker.sources.byFlight); n > 0 {
		t.Errorf("%d sources are kept of messages that have ended", n)
	}
}

func TestRevokedMessageRunsAgainAsARepeat(t *testing.T) {
	a, _ := pair(t)
	orders, ship := a.profiler.Workflow("orders", profiler.Once()), a.profiler.Producer("ship", profiler.Fence())
	for i, revoked := range []bool{false, true, false} {
		ctx, _ := delivery.New(t.Context(), delivery.Source{Revoked: revoked})
		err := orders.Do(ctx, "m", func(ctx context.Context) error { return ship.Do(ctx, "", succeed) })
		if (err == nil) != (i < 2) {
			t.Errorf("delivery %d returns %v", i, err)
		}
	}
	a.settled(t)
	if m, _ := a.Get("m"); !slices.Equal(m.Repeated, []string{"ship"}) {
		t.Errorf("repeated are %q", m.Repeated)
	}
}

func TestWaitForTheEnd(t *testing.T) {
	a, b := pair(t)
	p := a.profiler
	deliver := func(step *profiler.Step, id string, fn func(context.Context) error) *delivery.Delivery {
		ctx, d := delivery.New(t.Context(), delivery.Source{Awaits: true})
		must(t, step.Do(ctx, id, fn))
		return d
	}
	plain, once := p.Workflow("plain"), p.Workflow("once", profiler.Once())
	ship := func(ctx context.Context) error { return p.Producer("ship", profiler.Fence()).Do(ctx, "", succeed) }
	if deliver(plain, "plain", succeed).Waits() {
		t.Error("a message with neither Once nor a fence has to wait")
	}
	if d := deliver(once, "once", succeed); !d.Waits() || d.Wait(t.Context()) != nil || !b.Seen("once") {
		t.Error("the slave lacks the end of a message with Once")
	}
	if d := deliver(plain, "fenced", ship); !d.Waits() || d.Wait(t.Context()) != nil || !b.Seen("fenced") {
		t.Error("the slave lacks the end of a message with a fence")
	}

	d := deliver(once, "deposed", succeed)
	a.open.Store(false)
	if err := d.Wait(t.Context()); !errors.Is(err, cache.ErrNotMaster) {
		t.Errorf("without a lease the wait returns %v", err)
	}
	a.open.Store(true)
	if a.Reset(); d.Wait(t.Context()) == nil {
		t.Error("the wait succeeds in a later term")
	}
}

func refuseAlone(cfg *cache.Config) { cfg.WhenAlone = cache.AloneBlock }

func TestMasterWithoutASlaveAnswers(t *testing.T) {
	a := start(t, "a", refuseAlone)
	a.promote(t, 1)
	ctx, d := delivery.New(t.Context(), delivery.Source{Awaits: true})
	must(t, a.profiler.Workflow("orders", profiler.Once()).Do(ctx, "o-1", succeed))
	must(t, d.Wait(ctx))
}

// A master that has lost its slaves may be cut off, which only the end of its lease shows.
func TestMasterThatIsCutOffDoesNotAnswer(t *testing.T) {
	a := start(t, "a", refuseAlone)
	a.promote(t, 1)
	until, looks := boottime.Now()+time.Hour, 0
	a.cfg.Guard = func() (bool, time.Duration) { looks++; return looks < 5, until }
	ctx, d := delivery.New(t.Context(), delivery.Source{Awaits: true})
	must(t, a.profiler.Workflow("orders", profiler.Once()).Do(ctx, "o-1", succeed))
	if err := d.Wait(ctx); !errors.Is(err, cache.ErrNotMaster) {
		t.Errorf("the wait returns %v", err)
	}
}

func TestRepeatsAreStored(t *testing.T) {
	a, _ := pair(t)
	p, failure := a.profiler, errors.New("timeout")
	orders, ship := p.Workflow("orders"), p.Producer("ship", profiler.Fence())

	// Each letter is a call of ship, which succeeds (s), fails (f), is refused (r) or never ends (o). The workflow then
	// completes (.), fails (!), or is left open (-) until the next one has ended.
	for story, want := range map[string]bool{
		"s.": false, "sss.": false, "!s.": false, "rs.": false, "s!r!": false, "s!.": false, "-s.": false,
		"fs.": true, "s!s.": true, "f!s.": true, "s.s.": true, "s.!s.": true, "o-s.": true, "s!s!.": true,
	} {
		var ctx context.Context
		var open []profiler.Span
		for _, letter := range story {
			if ctx == nil {
				var span profiler.Span
				ctx, span = orders.Begin(t.Context(), story)
				open = append(open, span)
			}

			switch letter {
			case 's':
				must(t, ship.Do(ctx, "", succeed))
			case 'f':
				_ = ship.Do(ctx, "", func(context.Context) error { return failure })
			case 'r':
				ended, cancel := context.WithCancel(ctx)
				cancel()
				a.open.Store(false)
				_ = ship.Do(ended, "", succeed)
				a.open.Store(true)
			case 'o':
				_, _ = ship.Begin(ctx, "")
			case '-':
				ctx = nil
			default:
				for _, span := range slices.Backward(open) {
					span.End(map[rune]*error{'!': &failure}[letter])
				}
				ctx, open = nil, nil
			}
		}

		a.settled(t)
		if m, _ := a.Get(story); slices.Equal(m.Repeated, []string{"ship"}) != want {
			t.Errorf("%s: repeated are %q", story, m.Repeated)
		}
	}
}

// Release 0.3.0 stops reading at the first tag that it does not know, so the notes follow all that it has.
func TestNotesFollowTheFieldsOfEarlierReleases(t *testing.T) {
	m := Message{ID: "m", State: Done, Instance: "a", Digests: []string{"d"}, DoneBy: []string{"w"}}
	old, err := m.MarshalBinary()
	must(t, err)
	if got, err := Unmarshal(old); err != nil || !reflect.DeepEqual(got, m) {
		t.Errorf("without notes: %+v, %v", got, err)
	}
	m.Stamp, m.Repeats, m.Redone, m.Repeated = "17", true, true, []string{"ship"}
	b, err := m.MarshalBinary()
	if want := append(old, "\x03\x01\x04ship\x04\x03\x0217"...); err != nil || !bytes.Equal(b, want) {
		t.Fatalf("got %q, %v, want %q", b, err, want)
	}
	if got, err := Unmarshal(b); err != nil || !reflect.DeepEqual(got, m) {
		t.Errorf("with notes: %+v, %v", got, err)
	}
}

func TestTimeoutEndsTheWaitForTheEnd(t *testing.T) {
	a := start(t, "a", refuseAlone)
	a.promote(t, 1)
	until := boottime.Now() + 10*time.Second // the lease is not renewed
	a.cfg.Guard = func() (bool, time.Duration) { return boottime.Now() < until, until }
	ctx, d := delivery.New(t.Context(), delivery.Source{Awaits: true})
	must(t, a.profiler.Workflow("orders", profiler.Once(), profiler.Timeout(time.Millisecond)).Do(ctx, "o-1", succeed))
	must(t, d.Wait(ctx))
}
