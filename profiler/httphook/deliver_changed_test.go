package httphook

import (
	"net/http"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// ledgerPlugin gives a profiler a ledger, and a board of notices that the test can read.
type ledgerPlugin struct {
	ledger  *ledger.Ledger
	notices *notices.Board
}

func (ledgerPlugin) Observe([]profiler.Event) {}

func (p ledgerPlugin) Ledger() *ledger.Ledger  { return p.ledger }
func (p ledgerPlugin) Notices() *notices.Board { return p.notices }

// watchMistakes gives the shop a new profiler, with an empty ledger. The returned function lists the programming
// mistakes that were reported to it, each as its kind and the name of the effect concerned.
func (s *shop) watchMistakes() (list func() []string) {
	l := ledger.New(new(memory.Cluster).Promote(false))
	board := new(notices.Board)
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{ledgerPlugin{l, board}}})
	if err != nil {
		s.t.Fatal(err)
	}
	s.p = p

	return func() (all []string) {
		for _, m := range board.Mistakes() {
			all = append(all, strings.TrimSpace(string(m.Kind)+" "+m.Effect))
		}
		return all
	}
}

func TestOnlyAHalfDoneRequestIsReportedWhenItsRepetitionDiffers(t *testing.T) {
	for name, c := range map[string]struct {
		status int
		want   []string
	}{
		"half done":       {status: http.StatusBadGateway, want: []string{"changed-request"}},
		"done":            {status: http.StatusOK},
		"failed for good": {status: http.StatusPaymentRequired},
	} {
		t.Run(name, func(t *testing.T) {
			logged := recordLog(t)
			s := newShop(t, Options{}, chargesAndAnswers(c.status, "", ""))
			mistakes := s.watchMistakes()

			s.post("o-17", `{"id":1}`)
			for range 3 {
				if got := s.post("o-17", `{"id":2}`).Code; got != http.StatusUnprocessableEntity {
					t.Errorf("the repetition gets %d, want 422", got)
				}
			}

			equal(t, mistakes(), c.want...)
			if got := strings.Count(logged.String(), "Options.Fingerprint"); got != len(c.want) {
				t.Errorf("the log is %q, want %d lines with the remedy", logged, len(c.want))
			}
		})
	}
}

func TestEachFailedEffectOfARequestIsReported(t *testing.T) {
	recordLog(t)
	ship := effectCall{name: "ship", err: errCarrierDown}
	mail := effectCall{name: "mail", err: errCarrierDown}
	s := newShop(t, Options{}, alwaysAccepts(ship, mail, effectCall{name: "archive"}))
	mistakes := s.watchMistakes()

	s.post("o-17", "")
	equal(t, mistakes(), "failed-effect mail", "failed-effect ship")
}

func TestRequestKeepsItsBytesOnceAnInnerDeliveryHasBegun(t *testing.T) {
	recordLog(t)
	s := newShop(t, Options{}, nil)
	s.handle = s.answersAfter(http.StatusBadGateway, effectCall{name: "o-17/0", isInner: true})

	wantStatus := func(body string, want int) {
		t.Helper()
		r := s.request("o-17", body)
		r.Header.Set("Content-Type", "application/proto")

		w := s.send(r)
		namesRemedy := strings.Contains(w.Body.String(), "Options.Fingerprint")
		if w.Code != want || namesRemedy != (want == http.StatusUnprocessableEntity) {
			t.Errorf("the request gets %d %q, want %d", w.Code, w.Body, want)
		}
	}

	// These are the entries of a map in Protocol Buffers, or the items of a list.
	const a, b = "\x0a\x05\x0a\x01a\x10\x01", "\x0a\x05\x0a\x01b\x10\x02"
	wantStatus(a+b, http.StatusBadGateway)
	s.p = s.takeover()
	wantStatus(b+a, http.StatusUnprocessableEntity)

	s.handle = created
	wantStatus(a+b, http.StatusCreated)
	wantStatus(b+a, http.StatusUnprocessableEntity)
}
