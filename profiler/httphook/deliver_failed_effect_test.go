package httphook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

var errCarrierDown = errors.New("the carrier is down")

// effectCall is a call of Effect whose outcome the handler hides.
type effectCall struct {
	name           string
	err            error
	panics, isLate bool
}

func (c effectCall) run(ctx context.Context) {
	defer func() { _ = recover() }()
	if c.isLate {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 0)
		defer cancel()
	}

	_, _ = profiler.Effect(ctx, c.name, "", func(context.Context, string) (int, error) {
		if c.panics {
			panic(errCarrierDown)
		}
		return 1, c.err
	})
}

// alwaysAccepts returns a handler that answers 200 before it makes the calls.
func alwaysAccepts(calls ...effectCall) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "accepted")
		for _, c := range calls {
			c.run(r.Context())
		}
	}
}

// failureLines keeps the log's lines about failed effects.
type failureLines []string

func (l *failureLines) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "will not be repeated") {
		*l = append(*l, string(line))
	}
	return len(line), nil
}

func recordFailureLines(t *testing.T) *failureLines {
	before := log.Writer()
	t.Cleanup(func() { log.SetOutput(before) })

	lines := new(failureLines)
	log.SetOutput(lines)
	return lines
}

func TestFailedEffectBehindA200(t *testing.T) {
	ships := effectCall{name: "ship"}
	fails := effectCall{name: "ship", err: errCarrierDown}
	declines := effectCall{name: "pay", err: profiler.Permanent(errCarrierDown)}

	for name, c := range map[string]struct {
		calls                []effectCall
		hasFailed, failsLast bool
	}{
		"no effect":           {},
		"a second try":        {calls: []effectCall{fails, ships}},
		"a permanent error":   {calls: []effectCall{declines}},
		"a fallback":          {calls: []effectCall{fails, {name: "post"}}, hasFailed: true},
		"a declined fallback": {calls: []effectCall{fails, declines}, hasFailed: true},
		"an error":            {calls: []effectCall{{name: "pay"}, fails}, hasFailed: true, failsLast: true},
		"a panic":             {calls: []effectCall{{name: "ship", panics: true}}, hasFailed: true, failsLast: true},
		"a past deadline":     {calls: []effectCall{{name: "ship", isLate: true}}, hasFailed: true, failsLast: true},
		"a missing id":        {calls: []effectCall{ships, ships}, hasFailed: true, failsLast: true},
	} {
		for _, retries := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", option ", retries), func(t *testing.T) {
				lines := recordFailureLines(t)
				s := newShop(t, Options{RetryFailedEffects: retries}, alwaysAccepts(c.calls...))
				for range 2 {
					if w := s.post("o-17", ""); w.Code != http.StatusOK || w.Body.String() != "accepted" {
						t.Errorf("the response is %d %q, want the handler's", w.Code, w.Body)
					}
				}

				wantDone := !retries || !c.failsLast
				if isDone := s.calls == 1; isDone != wantDone {
					t.Errorf("done = %v, want %v", isDone, wantDone)
				}

				text := strings.Join(*lines, "")
				wantLine := wantDone && c.hasFailed
				namesBoth := strings.Contains(text, "effect=ship") && strings.Contains(text, "id=o-17@")
				if (text != "") != wantLine || namesBoth != wantLine {
					t.Errorf("the log is %q; want a line with the effect and the request: %v", text, wantLine)
				}
			})
		}
	}
}

func TestFallbackOfAnEarlierDeliveryLetsARequestBeDone(t *testing.T) {
	first := effectCall{name: "ship", err: errCarrierDown}
	fallback := effectCall{name: "post"}
	s := newShop(t, Options{RetryFailedEffects: true}, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
		alwaysAccepts(first, fallback)(w, r)
	})
	s.post("o-17", "")

	s.p = s.takeover()
	s.handle = alwaysAccepts(first, fallback)
	s.post("o-17", "")
	s.post("o-17", "")
	if s.calls != 2 {
		t.Errorf("calls = %d, want 2", s.calls)
	}
}

func TestOptionalEffectNeitherFloodsTheLogNorHidesAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := recordFailureLines(t)
		s := newShop(t, Options{}, nil)
		fail := func(name string) {
			s.handle = alwaysAccepts(effectCall{name: name, err: errCarrierDown})
			s.post(fmt.Sprint("o-", s.calls), "")
		}

		for range 100 {
			fail("mail")
		}
		fail("ship")
		if len(*lines) != 2 || !strings.Contains((*lines)[1], "omitted=99") {
			t.Fatalf("the log is %q, want a line for each effect, and 99 omitted", *lines)
		}

		time.Sleep(time.Minute)
		for i := range 100 {
			fail(fmt.Sprint("mail-", i))
		}
		if got := len(*lines) - 2; got != 10 {
			t.Errorf("the second minute has %d lines, want 10", got)
		}
	})
}
