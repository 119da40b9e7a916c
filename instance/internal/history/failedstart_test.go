package history

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// ownTerm describes a term of this instance.
type ownTerm struct {
	worksFor     int            // The service works for so many seconds.
	restartEvery int            // It is restarted after so many seconds, unless this is 0.
	end          election.Cause // The term ends for this cause, unless it is empty.
	isStopped    bool           // An operator has stopped the service.
	isDeclared   bool           // The service has declared its failure.
}

func (term ownTerm) play(h *History) {
	h.Observe(election.Event{Type: election.EventOpened})
	for second := range term.worksFor {
		if term.restartEvery > 0 && second%term.restartEvery == 0 {
			h.cfg.Work().Restarts++
		}
		h.RecordOwnService(true)
		time.Sleep(time.Second)
	}
	h.cfg.StoppedOnPurpose = func() bool { return term.isStopped }
	h.cfg.DeclaredFailure = func() bool { return term.isDeclared }
	if term.end != "" {
		h.Observe(election.Event{Type: election.EventStopWork, Cause: term.end})
	}
}

func TestFailedStart(t *testing.T) {
	t.Parallel()
	fails := ownTerm{worksFor: 2, end: election.CauseWorkload}
	crashes := ownTerm{worksFor: 60, end: election.CauseWorkload}

	for name, tt := range map[string]struct {
		terms []ownTerm
		want  bool
	}{
		"it exits at once":         {terms: []ownTerm{fails}, want: true},
		"it had worked earlier":    {terms: []ownTerm{crashes, fails}, want: true},
		"it crashes once":          {terms: []ownTerm{crashes}},
		"its restarts fail":        {terms: []ownTerm{{worksFor: 60, restartEvery: 20, end: fails.end}}, want: true},
		"it is stopped at once":    {terms: []ownTerm{{worksFor: 2, end: fails.end, isStopped: true}}},
		"its check never passes":   {terms: []ownTerm{{end: election.CauseHealth}}, want: true},
		"its check fails later":    {terms: []ownTerm{{worksFor: 2, end: election.CauseHealth}}},
		"it works again":           {terms: []ownTerm{fails, {worksFor: 11}}},
		"it keeps restarting":      {terms: []ownTerm{fails, {worksFor: 60, restartEvery: 5}}, want: true},
		"it is tested briefly":     {terms: []ownTerm{fails, {worksFor: 2, end: election.CauseSwitchover}}},
		"it moves before it works": {terms: []ownTerm{fails, {end: election.CauseSwitchover}}, want: true},

		"it is stopped after a crash": {
			terms: []ownTerm{{worksFor: 35, restartEvery: 20, end: fails.end, isStopped: true}},
		},
		"it declares an outage after a crash": {
			terms: []ownTerm{{worksFor: 35, restartEvery: 20, end: fails.end, isDeclared: true}},
		},
		"it declares that its restart has failed": {
			terms: []ownTerm{{worksFor: 22, restartEvery: 20, end: fails.end, isDeclared: true}},
			want:  true,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			work := &admin.Workload{Restarts: 7}
			cfg := Config{Dir: t.TempDir(), Name: "a", Work: func() *admin.Workload { return work }}
			h := Open(cfg)
			for _, term := range tt.terms {
				term.play(h)
			}
			h.Close()

			if got := !Open(cfg).FailedStart().Time.IsZero(); got != tt.want {
				t.Errorf("%s: a failed start is stored: %v, want %v", name, got, tt.want)
			}
		})
	}
}

func TestWorksForEndsWithARestartThatWasNotObservedYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		work := &admin.Workload{}
		h := Open(Config{Dir: t.TempDir(), Name: "a", Work: func() *admin.Workload { return work }})
		defer h.Close()

		ownTerm{worksFor: 6}.play(h)
		if got := h.WorksFor(); got != 6*time.Second {
			t.Errorf("the service has worked for %v, want 6s", got)
		}

		work.Restarts++
		if got := h.WorksFor(); got != 0 {
			t.Errorf("after a restart the service has worked for %v, want 0", got)
		}
	})
}

func TestStoredFailedStartLastsUntilItIsAcknowledged(t *testing.T) {
	for stored, want := range map[string]string{
		`{"name":"a","won":7}`: "", // 0.11.0 has written this one.
		`{"name":"a","won":7,"failedStart":{"time":"2030-01-01T03:00:00Z","cause":"a typo"}}`: "a typo",
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := Config{Dir: t.TempDir(), Name: "a"}
			if err := os.WriteFile(filepath.Join(cfg.Dir, "history"), []byte(stored), 0o600); err != nil {
				t.Fatal(err)
			}

			h := Open(cfg)
			if got := h.FailedStart().Cause; got != want || h.Won != 7 {
				t.Errorf("%s has the cause %q and the epoch %d, want %q and 7", stored, got, h.Won, want)
			}

			h.Acknowledge()
			h.Close()
			if got := Open(cfg).FailedStart(); !got.Time.IsZero() {
				t.Errorf("after the acknowledgement %+v is stored, want nothing", got)
			}
		})
	}
}
