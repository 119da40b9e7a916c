package profiler_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// saga is a message whose handler follows a script.
type saga struct {
	calls   []string
	master  *ledger.Ledger
	program *profiler.Profiler
}

// do carries out one word of a script. NAME is an effect, and -NAME an undo. A final ? makes its receiver fail, and a
// final ! makes it fail for good. OUTER/INNER nests two calls, and NAME#ID has an id. The word letter is an inner
// delivery.
func (s *saga) do(ctx context.Context, word string) error {
	word, inner, nests := strings.Cut(word, "/")
	name, id, _ := strings.Cut(strings.Trim(word, "-?!"), "#")
	receiver := func(ctx context.Context, _ string) error {
		if s.calls = append(s.calls, name); nests {
			_ = s.do(ctx, inner)
		}
		return map[byte]error{'?': errClosed, '!': profiler.Permanent(errClosed)}[word[len(word)-1]]
	}

	switch {
	case word == "ok", word == "":
		return nil
	case word == "stop":
		s.master.Drain(time.Hour)
		return s.do(ctx, inner)
	case word == "letter":
		send := func(ctx context.Context) error { return s.do(ctx, inner) }
		return s.program.Workflow("letters").Deliver(ctx, "part", send)
	case word == "again":
		return errClosed
	case word == "reject":
		return profiler.Permanent(errors.New("rejected"))
	case word == "misread":
		_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) { return 0, nil })
		return err
	case word == "late":
		ended, cancel := context.WithCancel(ctx)
		cancel()
		return s.do(ended, inner)
	case word[0] == '-':
		return profiler.Undo(ctx, name, id, receiver)
	}

	_, err := profiler.Effect(ctx, name, id, func(ctx context.Context, key string) (string, error) {
		return name, receiver(ctx, key)
	})
	return err
}

// deliver runs a script on a new master. The handler returns the result of the last word.
func (s *saga) deliver(t *testing.T, c *memory.Cluster, script string) (outcome string) {
	p, l := masterOf(c, true)
	s.calls, s.master, s.program = nil, l, p
	err := p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) (err error) {
		for word := range strings.FieldsSeq(script) {
			err = s.do(ctx, word)
		}
		return err
	})

	r := c.Records()[0]
	switch outcome = "open"; {
	case err == nil:
		outcome = "done"
	case profiler.IsPermanent(err):
		outcome = "final"
	case r.OwedUndo() != "":
		outcome = "owes " + r.OwedUndo()
	}

	if r.Loose.IsSet() {
		outcome += ", check " + codec.LooseText(r.Loose)
	}
	return strings.Join(append(s.calls, "("+outcome+")"), " ")
}

func TestUndosAndLooseEnds(t *testing.T) {
	for name, deliveries := range map[string][]string{
		"a refunded order is not shipped": {
			"charge ship? -refund again: charge ship refund (open)",
			"charge ok: (owes refund)",
			"charge ship -refund notice reject: notice (final, check ship)",
		},
		"no outcome is final before the undo": {
			"charge -refund? ok: charge refund (owes refund)",
			"charge -refund!: refund (owes refund)",
			"reject: (owes refund)",
			"charge -refund ok: refund (done)",
		},
		"effects wait for every undo": {
			"-hotel -flight again: hotel flight (open)",
			"-hotel car -flight notice: notice (done)",
		},
		"the decision outlasts the context": {
			"charge late/-refund reject: charge (owes refund)",
			"charge ship -refund reject: refund (final)",
		},
		"a stop keeps the undos that it refuses": {
			"-flight stop -hotel -car reject: flight (owes hotel)",
			"reject: (owes hotel)",
			"-flight -hotel reject: hotel (owes car)",
			"-flight -hotel -car reject: car (final)",
		},
		"a stop keeps the first undo": {
			"charge stop -refund reject: charge (owes refund)",
			"again: (owes refund)",
		},
		"an effect that a stop refuses is no reason": {
			"charge stop ship -refund reject: charge (owes refund)",
			"charge ship: ship (done)",
		},
		"an unreadable result is no reason": {
			"charge again: charge (open)",
			"misread -refund reject: (owes refund)",
			"charge ship: ship (done)",
		},
		"an undo needs its own name": {
			"charge -charge reject: charge (owes charge)",
			"charge -charge reject: (owes charge)",
		},
		"a lost refund has a nested effect": {
			"charge refund?/login reject: charge refund login (final, check refund)",
		},
		"an effect has got over a nested failure": {
			"quote/cache? reject: quote cache (final)",
		},
		"an undo inside an effect":  {"charge/-refund ok: charge (owes refund)"},
		"a refund that was plain":   {"refund again: refund (open)", "-refund reject: (final)"},
		"a plain one that failed":   {"refund! again: refund (open)", "-refund reject: refund (final)"},
		"a plain one that is lost":  {"charge ship! refund? reject: charge ship refund (final, check refund)"},
		"an early check":            {"charge again: charge (open)", "reject: (final, check charge)"},
		"another branch":            {"refund again: refund (open)", "ship: ship (done, check refund)"},
		"a nested effect is unread": {"ship/label again: ship label (open)", "ship: (done)"},
		"a single failure":          {"charge? reject: charge (final)"},
	} {
		c, s := new(memory.Cluster), new(saga)
		for _, line := range deliveries {
			script, want, _ := strings.Cut(line, ": ")
			if got := s.deliver(t, c, script); got != want {
				t.Errorf("%s: %q gives %q, want %q", name, script, got, want)
			}
		}
	}
}

func TestEffectThatStaysInDoubtIsALooseEnd(t *testing.T) {
	for script, want := range map[string]string{
		"reject":         "(final, check charge)",
		"invoice":        "invoice (done, check charge)",
		"again":          "(open)",
		"charge reject":  "charge (final)",
		"charge!":        "charge (final)",
		"charge/login":   "charge login (done)",
		"late/charge ok": "(done, check charge)",
		"-refund reject": "refund (final, check charge)",
	} {
		c := new(memory.Cluster)
		p, _ := masterOf(c, true)
		_ = p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
			return effect(ctx, "charge", "", func(context.Context) error {
				if got := new(saga).deliver(t, c, script); got != want {
					t.Errorf("after a takeover during the charge, %q gives %q, want %q", script, got, want)
				}
				return nil
			})
		})
	}
}

func TestProgramWithoutUndoCannotEndWhatOwesOne(t *testing.T) {
	c := new(memory.Cluster)
	new(saga).deliver(t, c, "charge -refund?") // The charge succeeds and its undo fails, so the refund is owed.
	_, l := masterOf(c, true)
	for _, mode := range []call.Outcome{call.Completed, call.Permanent} {
		s := l.NewSession()
		s.Post(&call.Begin{Workflow: "orders", Message: "o-17"})
		_, err := s.Call(&call.End{Outcome: mode})
		if state := c.Records()[0].Stage(); !errors.Is(err, delivery.ErrUndoOwed) || state != record.StageActive {
			t.Errorf("the end %s returns %v, and leaves the state %d", mode, err, state)
		}
	}
}

func TestAnotherMessageDoesNotReplaceOneThatOwesAnUndo(t *testing.T) {
	c, s := new(memory.Cluster), new(saga)
	p, l := masterOf(c, true)
	deliver := func(stamp, fingerprint, word string) error {
		ctx := delivery.WithExchange(t.Context(), &delivery.Exchange{Stamp: stamp, Fingerprint: fingerprint})
		return p.Workflow("orders").Deliver(ctx, "o-17", func(ctx context.Context) error { return s.do(ctx, word) })
	}
	wantText(t, deliver("monday", "kettle", "-refund?"), "an undo is owed")
	for _, other := range [][2]string{{"monday", "piano"}, {"friday", "kettle"}} {
		err := deliver(other[0], other[1], "ship")
		if owed := c.Records()[0].OwedUndo(); err == nil || profiler.IsPermanent(err) || owed != "refund" {
			t.Fatalf("the message %q gets %v, and the record owes %q", other, err, owed)
		}
	}
	err := errors.Join(l.Cancel("o-17"), deliver("friday", "kettle", "ship"))
	if calls := strings.Join(s.calls, " "); err != nil || calls != "refund ship" {
		t.Errorf("after the cancel, the calls are %q, and the error is %v", calls, err)
	}
}

func TestMessageAtItsLimitsCanBeUndone(t *testing.T) {
	err := inMemory().Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		rest := ledger.MaxResults - len(`""`) - (ledger.MaxEffects-1)*len("null")
		_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (string, error) {
			return strings.Repeat("x", rest), nil
		})
		for i := range ledger.MaxEffects - 1 {
			err = errors.Join(err, effect(ctx, "reserve", strconv.Itoa(i), succeed))
		}
		err = errors.Join(err, new(saga).do(ctx, "-refund"))
		wantText(t, effect(ctx, "notice", "", succeed), "1000 effects")
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
