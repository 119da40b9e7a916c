package steps

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// recorder is a plugin that keeps the ends of steps as text.
type recorder struct {
	hold chan struct{} // If it is not nil, Observe waits until it is closed.

	mu   sync.Mutex // guards ends
	ends []string
}

func (r *recorder) Observe(batch []profiler.Event) {
	if r.hold != nil {
		<-r.hold
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range batch {
		text := fmt.Sprintf("%s %s %s %s %v", e.ID, e.Step.Kind(), e.Step.Name(), e.Phase, e.Took)
		if e.Detail != nil && e.Detail.Err != "" {
			text += ": " + e.Detail.Err
		}
		if e.Phase != profiler.Started {
			r.ends = append(r.ends, text)
		}
	}
}

// rig is a Tracker with a ledger in memory, for a test in a bubble.
type rig struct {
	*Tracker
	t       *testing.T
	plugin  recorder
	cluster memory.Cluster
	store   *memory.Store

	commits   atomic.Int32 // counts the commits that have begun
	commitErr error        // the result of each commit
	slowness  time.Duration
}

func newRig(t *testing.T, options ...func(*rig, *Config, *profiler.Config)) *rig {
	r := &rig{t: t}
	r.cluster.BeforeCommit = func() error {
		r.commits.Add(1)
		err := r.commitErr
		time.Sleep(r.slowness)
		return err
	}
	r.store = r.cluster.Promote(false)

	events := profiler.Config{Plugins: []profiler.Plugin{&r.plugin}}
	cfg := Config{
		Ledger:  ledger.New(r.store),
		Notices: new(notices.Board),
		Lease:   r.store.Lease,
		Token:   func() string { return "0-a" },
		Status: func() admin.Status {
			return admin.Status{Instance: admin.Instance{ID: "1"}, Master: &admin.Master{ID: "2", Name: "b"}}
		},
	}
	for _, option := range options {
		option(r, &cfg, &events)
	}

	var err error
	cfg.Profiler, err = profiler.New(events)
	if err != nil {
		t.Fatal(err)
	}
	r.Tracker = New(cfg)

	ran := make(chan error)
	go func() { ran <- cfg.Profiler.Run(t.Context()) }()
	t.Cleanup(func() {
		<-ran
		time.Sleep(time.Minute) // A commit may have outlasted its request.
	})
	synctest.Wait()
	return r
}

// parse makes steps of lines such as "m1 producer publish started fence".
func parse(lines ...string) (list []admin.Step) {
	for _, line := range lines {
		words := strings.Fields(line)
		st := admin.Step{ID: words[0], Kind: words[1], Step: words[2], Phase: words[3], Once: new(false)}
		for _, word := range words[4:] {
			name, value, _ := strings.Cut(word, "=")
			switch name {
			case "fence":
				st.Fence = true
			case "undeclared":
				st.Once = nil
			case "once":
				st.Once = new(true)
			case "commit":
				st.Commit = true
			case "error":
				st.Error = value
			case "payload":
				st.Payload = value
			case "parcel":
				st.Parcel = value
			case "digest":
				st.Digest = value
			}
		}
		list = append(list, st)
	}
	return list
}

// report sends one request with the default time limit.
func (r *rig) report(lines ...string) (admin.StepsAnswer, error) {
	return r.reportWithin(5*time.Second, lines...)
}

func (r *rig) reportWithin(limit time.Duration, lines ...string) (admin.StepsAnswer, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), limit)
	defer cancel()
	return r.Report(ctx, parse(lines...))
}

// must sends steps that all have to be taken.
func (r *rig) must(lines ...string) admin.StepsAnswer {
	r.t.Helper()
	a, err := r.report(lines...)
	if err != nil || a.Taken != len(lines) {
		r.t.Fatalf("%q gives %+v and the error %v, want all steps taken", lines, a, err)
	}
	return a
}

// refused sends steps of which the last has to be refused.
func (r *rig) refused(kind admin.Kind, text string, lines ...string) {
	r.t.Helper()
	a, err := r.report(lines...)
	if admin.KindOf(err) != kind || !strings.Contains(err.Error(), text) || a.Taken != len(lines)-1 {
		r.t.Errorf("%q gives %+v and the error %v of the kind %q, want %q with %q",
			lines, a, err, admin.KindOf(err), kind, text)
	}
}

// wantEnds compares the ends that the plugin has received since the last call.
func (r *rig) wantEnds(want ...string) {
	r.t.Helper()
	if got := r.takeEnds(); !slices.Equal(got, want) {
		r.t.Errorf("the plugin has received\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
}

func (r *rig) takeEnds() []string {
	r.t.Helper()
	if err := r.cfg.Profiler.Flush(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}

	r.plugin.mu.Lock()
	defer r.plugin.mu.Unlock()
	ends := r.plugin.ends
	r.plugin.ends = nil
	return ends
}

// record returns the record of a message once the ledger has written it.
func (r *rig) record(id string) record.Record {
	time.Sleep(time.Second)
	r.store.Lock()
	defer r.store.Unlock()
	return r.store.Load(id)
}

// wantRecord compares a text such as "active 2: ship=completed mail=", which has the stage, the attempts and the steps.
func (r *rig) wantRecord(id, want string) {
	r.t.Helper()
	if got := describe(r.record(id)); got != want {
		r.t.Errorf("the record of %s is %q, want %q", id, got, want)
	}
}

func describe(record record.Record) string {
	text := fmt.Sprintf("%v %d:", record.Stage(), record.Attempts)
	if record.Report != nil {
		for _, s := range record.Report.Steps {
			text += fmt.Sprintf(" %s=%s", s.Name, s.Outcome)
		}
	}
	return text
}

// wantAfterCrash is like wantRecord for a successor that has only what was committed.
func (r *rig) wantAfterCrash(id, want string) {
	r.t.Helper()
	r.store = r.cluster.Promote(true)
	r.wantRecord(id, want)
}

func TestReleaseLeavesTheOpenMessagesToTheNextProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started once", "m1 producer ship started")

		r.Release()
		r.wantRecord("m1", "active 1: ship=")
		if open := r.cfg.Profiler.Stats().Open; open != 0 {
			t.Errorf("the profiler has %d open messages, want none", open)
		}

		r.must("m1 workflow w started once")
		r.refused(admin.KindDuplicate, "under way", "m1 workflow w started once")
	})
}

func TestReleaseMayInterruptConcurrentReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.slowness = time.Millisecond

		var callers sync.WaitGroup
		for caller := range 8 {
			callers.Go(func() {
				for i := range 50 {
					id := fmt.Sprint(caller, "-", i)
					_, err := r.report(id+" workflow w started", id+" producer p started fence",
						id+" producer p completed", id+" workflow w completed")
					if err != nil && admin.KindOf(err) != admin.KindRefused {
						t.Error(err)
					}
				}
			})
		}
		for range 20 {
			time.Sleep(3 * time.Millisecond)
			r.Release()
		}
		callers.Wait()

		r.Release()
		if left := r.cfg.Ledger.ReportedBefore(time.Now().Add(time.Hour)); len(left) > 0 {
			t.Errorf("the messages %q are still reserved", left)
		}
	})
}
