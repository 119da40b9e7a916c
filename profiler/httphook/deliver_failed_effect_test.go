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
	// isInner makes shop.answersAfter deliver a message with the name as its id.
	isInner bool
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

func TestFailedEffectBehindAFinalStatus(t *testing.T) {
	pays := effectCall{name: "pay"}
	ships := effectCall{name: "ship"}
	fails := effectCall{name: "ship", err: errCarrierDown}
	declines := effectCall{name: "pay", err: profiler.Permanent(errCarrierDown)}
	mailFails := effectCall{name: "mail", err: errCarrierDown}
	parcel := effectCall{name: "parcel", isInner: true}

	for name, c := range map[string]struct {
		calls                []effectCall
		isFinal, hasFallback bool
	}{
		"a second try":            {calls: []effectCall{fails, ships}, isFinal: true},
		"a permanent error":       {calls: []effectCall{declines}, isFinal: true},
		"an inner delivery":       {calls: []effectCall{parcel}, isFinal: true},
		"a fallback":              {calls: []effectCall{fails, pays}, isFinal: true, hasFallback: true},
		"an inner fallback":       {calls: []effectCall{fails, parcel}, isFinal: true, hasFallback: true},
		"an error after fallback": {calls: []effectCall{fails, pays, mailFails}, isFinal: true, hasFallback: true},
		"a declined fallback":     {calls: []effectCall{fails, declines}},
		"an error":                {calls: []effectCall{pays, fails}},
		"a panic":                 {calls: []effectCall{{name: "ship", panics: true}}},
		"a past deadline":         {calls: []effectCall{pays, {name: "ship", isLate: true}}},
	} {
		for _, status := range []int{http.StatusOK, http.StatusBadRequest} {
			t.Run(fmt.Sprint(name, ", status ", status), func(t *testing.T) {
				lines := recordFailureLines(t)
				s := newShop(t, Options{}, nil)
				s.handle = s.answersAfter(status, c.calls...)
				for range 2 {
					if w := s.post("o-17", ""); w.Code != status || w.Body.String() != "accepted" {
						t.Errorf("the response is %d %q, want the handler's", w.Code, w.Body)
					}
				}

				if isFinal := s.calls == 1; isFinal != c.isFinal {
					t.Errorf("final = %v, want %v", isFinal, c.isFinal)
				}

				text := strings.Join(*lines, "")
				wantLine := c.hasFallback && status == http.StatusOK
				namesBoth := strings.Contains(text, "effect=ship") && strings.Contains(text, "id=o-17@")
				if (text != "") != wantLine || namesBoth != wantLine {
					t.Errorf("the log is %q; want a line with the effect and the request: %v", text, wantLine)
				}
			})
		}
	}
}

// answersAfter returns a handler that makes the calls, and then answers with the status whatever their outcome is.
func (s *shop) answersAfter(status int, calls ...effectCall) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for _, c := range calls {
			if c.isInner {
				_ = s.p.Workflow("parcels").Deliver(r.Context(), c.name, func(context.Context) error { return c.err })
			} else {
				c.run(r.Context())
			}
		}

		w.WriteHeader(status)
		_, _ = io.WriteString(w, "accepted")
	}
}

func TestFailedInnerDeliveryBehindA400CanBeRepeated(t *testing.T) {
	cup := effectCall{name: "cup", isInner: true, err: errCarrierDown}
	piano := effectCall{name: "piano", isInner: true}
	s := newShop(t, Options{}, nil)
	s.handle = s.answersAfter(http.StatusBadRequest, cup, piano)
	s.post("o-17", "")

	s.handle = created
	if got := s.post("o-17", "").Code; got != http.StatusCreated {
		t.Errorf("the repetition gets %d, want 201", got)
	}
}

func TestWinnerOfARaceIsAFallback(t *testing.T) {
	recordLog(t)
	s := newShop(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
		race, callOff := context.WithCancel(r.Context())
		defer callOff()

		_, _ = profiler.Effect(race, "slow-bank", "", func(context.Context, string) (int, error) {
			effectCall{name: "fast-bank"}.run(r.Context())
			callOff()
			return 0, race.Err()
		})
		created(w, r)
	})

	s.post("o-17", "")
	s.post("o-17", "")
	if s.calls != 1 {
		t.Errorf("calls = %d, want 1", s.calls)
	}
}

func TestFallbackOfAnEarlierDeliveryLetsARequestBeDone(t *testing.T) {
	first := effectCall{name: "ship", err: errCarrierDown}
	fallback := effectCall{name: "post"}
	s := newShop(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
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
			s.handle = alwaysAccepts(effectCall{name: name, err: errCarrierDown}, effectCall{name: "archive"})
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

func TestRequestThatIsGivenUpGets503(t *testing.T) {
	recordLog(t)
	s := newShop(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
		_, _ = profiler.Effect(r.Context(), "label", "", func(context.Context, string) (string, error) {
			return strings.Repeat("x", 1<<17), nil // This result is too large to be stored.
		})
		created(w, r)
	})

	for range 2 {
		if w := s.post("o-17", ""); w.Code != http.StatusServiceUnavailable || s.calls != 1 {
			t.Errorf("the request gets %d %q after %d calls, want 503 after 1", w.Code, w.Body, s.calls)
		}
	}
}
