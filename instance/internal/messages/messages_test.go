package messages

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/steps"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/instance/internal/workflows"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// master has the parts of a master whose cache has a slave. The test plays the service.
type master struct {
	*API
	t        testing.TB
	profiler *profiler.Profiler
	steps    *steps.Tracker
	engine   *runs.Engine
	lead     func(epoch uint64) // begins a term
	// slave answers from the copy of the slave.
	slave *API
}

func newMaster(t testing.TB, options ...func(*cache.Config)) *master {
	m, yes := &master{t: t}, func() bool { return true }
	t.Cleanup(func() { m.must(record.CheckTransitions()) })

	cfg := cache.Config{Cluster: "test", Bind: netip.MustParseAddrPort("127.0.0.1:0"), SocketTimeout: time.Minute}
	cfg.Format = mirror.Format()
	for _, option := range options {
		option(&cfg)
	}
	cfg.Name = "b"
	slave, err := cache.Open(cfg)
	m.must(err)
	inSync := make(chan struct{}, 16)
	cfg.Name, cfg.OnEvent = "a", func(e cache.Event) {
		if e.Type == cache.EventInStep {
			inSync <- struct{}{}
		}
	}
	c, err := cache.Open(cfg)
	m.must(err)
	hooks, err := mirror.New(mirror.Config{Cache: c, Instance: "a"})
	m.must(err)
	m.profiler, err = profiler.New(profiler.Config{Plugins: []profiler.Plugin{hooks}, Payload: true})
	m.must(err)
	engine := runs.New(runs.Config{
		Cache: c.Internal(), Entries: defaultCache(c), Instance: "a", Master: yes, Other: func() string { return "" },
	})
	m.engine = engine
	records := hooks.Deliveries().(ledger.Keeper).Ledger()
	m.steps = steps.New(steps.Config{
		Profiler:   m.profiler,
		Ledger:     records,
		MaxPayload: 256 << 10,
		Lease:      func() time.Duration { return time.Hour },
		Token:      func() string { return "" },
	})
	m.API, err = newAPI(engine, Config{
		Ledger:       records,
		Notices:      hooks.Deliveries().(notices.Keeper).Notices(),
		TrustedSince: func() uint64 { return 0 },

		MasterConsumers: func() notices.Consumers { return m.cfg.Notices.Consumers() },

		Cache: c.Internal(), Mirror: hooks, Status: func() admin.Status { return admin.Status{} },
	})
	m.must(err)
	onSlave := m.cfg
	onSlave.Cache = slave.Internal()
	onSlave.Mirror, err = mirror.New(mirror.Config{Cache: slave, Instance: "b"})
	m.must(err)
	onSlave.Ledger = onSlave.Mirror.Deliveries().(ledger.Keeper).Ledger()
	onSlave.Notices = new(notices.Board)
	onSlave.AskMaster = func(context.Context) ([]byte, error) { return m.AnswerRunning(), nil }
	slaveEngine := runs.New(runs.Config{Cache: slave.Internal(), Entries: defaultCache(slave), Instance: "b"})
	m.slave, err = newAPI(slaveEngine, onSlave)
	m.must(err)
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(t.Context()) })
	running.Go(func() { _ = m.profiler.Run(t.Context()) })
	t.Cleanup(func() { engine.End(); running.Wait() })
	running.Go(func() { _ = slave.Run(t.Context()) })
	m.lead = func(epoch uint64) {
		term := cache.Reign{Epoch: epoch, Instance: c.Instance()}
		m.must(c.Promote(term))
		slave.Follow(term, c.Addr())
		<-inSync
		engine.Open()
	}
	for m.profiler.Flush(t.Context()) != nil { // it fails until the profiler runs
		runtime.Gosched()
	}
	m.lead(1)
	return m
}

// newAPI is like New, and connects the API to an engine of workflows as an instance does.
func newAPI(engine *runs.Engine, cfg Config) (*API, error) {
	cfg.Engine = engine
	cfg.Leads = engine.Leads
	if cfg.AskMaster == nil {
		cfg.AskMaster = func(context.Context) ([]byte, error) { return nil, cache.ErrNotMaster }
	}
	entries := defaultCache(cfg.Cache.Cache)
	cfg.Runs = workflows.Runs{Engine: engine, Cache: cfg.Cache, Entries: entries, Target: cfg.Target}
	return New(cfg)
}

func (m *master) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// report sends one step of a message of the hooks.
func (m *master) report(id, kind, step, phase string) {
	m.t.Helper()
	m.reportStep(admin.Step{ID: id, Kind: kind, Step: step, Phase: phase})
}

// reportStep sends a step, and waits until the cache has it.
func (m *master) reportStep(st admin.Step) {
	m.t.Helper()
	st.Once = new(st.RefusesDuplicates())
	_, err := m.steps.Report(m.t.Context(), []admin.Step{st})
	m.must(err)

	_, err = m.cfg.Ledger.NewSession().Call(&call.Commit{})
	m.must(err)
}

func (m *master) start(workflow, id string) {
	m.t.Helper()
	m.must(m.engine.Start(m.t.Context(), flowapi.Run{Workflow: workflow, ID: id}))
}

// work defines the workflow w, and returns the channel of its tasks.
func (m *master) work() <-chan flowapi.Task {
	tasks, work := make(chan flowapi.Task, 10), flowapi.Work{Workflows: []flowapi.Workflow{{Name: "w"}}}
	go func() {
		_ = m.engine.Work(m.t.Context(), work, func(t flowapi.Task) error {
			if t.Type == flowapi.TaskRun {
				tasks <- t
			}
			return nil
		})
	}()
	return tasks
}

// step begins a step of a run, and ends it with r if that has an op.
func (m *master) step(task flowapi.Task, slot string, r flowapi.Report) {
	m.t.Helper()
	_, err := m.engine.Report(m.t.Context(), flowapi.Report{Attempt: task.Attempt, Op: flowapi.OpBegin, Step: slot})
	m.must(err)
	if r.Attempt, r.Step = task.Attempt, slot; r.Op != "" {
		_, err = m.engine.Report(m.t.Context(), r)
		m.must(err)
	}
}

func (m *master) show(id string, brief bool) admin.MessageDetail {
	m.t.Helper()
	d, err := m.Show(m.t.Context(), admin.MessageRef{ID: id}, brief)
	m.must(err)
	return d
}

// expect compares the state and the timeline of a message.
func (m *master) expect(id, want string) {
	m.t.Helper()
	d := m.show(id, false)
	state, rows, _ := strings.Cut(want, "|")
	if got := d.State + " " + d.Todo; got != state {
		m.t.Errorf("%s is %q, want %q", id, got, state)
	}
	m.expectTimeline(&d, "|"+rows)
}

func (m *master) expectTimeline(d *admin.MessageDetail, want string) {
	m.t.Helper()
	got := ""
	for _, e := range d.Timeline {
		row := fmt.Sprint(e.Attempt, " ", e.Type, " ", e.Step, " ", string(e.Value), e.Error)
		got += "| " + strings.TrimSpace(row)
	}
	if got != want {
		m.t.Errorf("%s:\n got %s\nwant %s", d.ID, got, want)
	}
}

func (m *master) refuses(err error, kind admin.Kind, text string) {
	m.t.Helper()
	if admin.KindOf(err) != kind || !strings.Contains(err.Error(), text) {
		m.t.Errorf("got %v, want an error of the kind %s with %q", err, kind, text)
	}
}

func TestRunIsGivenUpRetriedAndCancelled(t *testing.T) {
	m, of := newMaster(t), admin.MessageRef{ID: "a/b c"}
	tasks := m.work()
	m.start("w", of.ID)
	task := <-tasks
	m.step(task, "charge#1", flowapi.Report{Op: flowapi.OpComplete, Result: []byte(`"ref"`)})
	_, err := m.Retry(t.Context(), of)
	m.refuses(err, admin.KindRefused, "running")
	m.step(task, "ship#1", flowapi.Report{})
	_, err = m.engine.Report(t.Context(), flowapi.Report{Attempt: task.Attempt, Op: flowapi.OpGiveUp, Error: "no"})
	m.must(err)
	const first = `| 0 started  null| 1 attempt| 1 completed charge#1 "ref"`
	m.expect(of.ID, "given-up retry"+first+"| 1 in-doubt ship#1| 1 given-up  no")
	if got := m.show(of.ID, true).Findings; len(got) != 1 || got[0].Code != admin.ProblemWorkflow {
		t.Errorf("the findings about a run that was given up are %+v, want one about its workflow", got)
	}
	if got, err := m.Retry(t.Context(), of); got.State != admin.MessageRunning {
		t.Fatalf("Retry = %+v, %v, want the state running", got, err)
	}
	m.step(<-tasks, "ship#1", flowapi.Report{})
	if got, err := m.Cancel(t.Context(), of); got.State != admin.MessageCancelled {
		t.Fatalf("Cancel = %+v, %v, want the state cancelled", got, err)
	}
	m.expect(of.ID, "cancelled "+first+"| 1 in-doubt ship#1| 1 given-up  no| 1 retried"+
		"| 2 attempt| 2 in-doubt ship#1| 2 cancelled")
	if all := m.show(of.ID, false).Timeline; all[len(all)-1].Instance != "a" {
		t.Errorf("the cancel is %+v", all[len(all)-1])
	}
}

func TestParallelStepsThroughATakeover(t *testing.T) {
	m := newMaster(t)
	tasks := m.work()
	m.start("w", "1")
	task := <-tasks
	m.step(task, "a#1", flowapi.Report{})
	m.step(task, "b#1", flowapi.Report{})
	for begun := time.Now().UnixMilli(); time.Now().UnixMilli() == begun; {
		runtime.Gosched()
	}
	m.step(task, "c#1", flowapi.Report{Op: flowapi.OpComplete})
	const first = "| 0 started  null| 1 attempt| 1 completed c#1"
	expect := func(want string) {
		t.Helper()
		d := m.show("1", false)
		a, c := d.Timeline[3], d.Timeline[2]
		if a.Time == nil || !a.Time.Before(c.Time.Time) {
			t.Errorf("a began at %v, and c at %v", a.Time, c.Time)
		}
		if d.Attempts == 1 && d.Step != "b" {
			t.Errorf("the run is at the step %s, which is not open", d.Step)
		}
		m.expectTimeline(&d, first+want)
	}
	expect("| 1 in-progress a#1| 1 in-progress b#1")

	m.engine.End()
	m.cfg.Cache.Release()
	m.lead(2)
	const over = "| 1 in-doubt a#1| 1 in-doubt b#1| 1 interrupted"
	expect(over) // no program has taken the run up
	<-m.work()
	expect(over + "| 2 attempt")
	if e := m.show("1", false).Timeline[5]; e.Time == nil {
		t.Errorf("the interruption is %+v, want the time of the attempt's last write", e)
	}
}

func TestLongJournalIsOneMessage(t *testing.T) {
	m := newMaster(t)
	tasks := m.work()
	m.start("w", "1")
	task, result := <-tasks, []byte(`"`+strings.Repeat("注", 1000)+`"`)
	for i := range 300 {
		m.step(task, fmt.Sprint("s#", i+1), flowapi.Report{Op: flowapi.OpComplete, Result: result})
	}
	if c := m.cfg.Cache.Status().Caches[0]; c.InFlight != 1 || c.Parts != c.Entries-1 || c.Parts == 0 {
		t.Errorf("the status counts %+v", c)
	}
	if p := m.List(t.Context(), admin.MessageQuery{Limit: 10}); p.Matches != 1 {
		t.Errorf("the list has %+v", p)
	}
	if all := m.show("1", false).Timeline; len(all) != 302 || !slices.Equal(all[301].Value, result) {
		t.Errorf("the whole timeline has %d events", len(all))
	}
	brief := m.show("1", true).Timeline
	last := brief[len(brief)-1]
	if len(brief)-1+brief[briefHead].Size != 302 || last.Step != "s#300" || len(brief) > briefHead+briefTail+1 {
		t.Errorf("the brief timeline has %d events, and omits %d", len(brief), brief[briefHead].Size)
	}
	if last.Value != nil || last.Size != len(result) || !strings.HasSuffix(last.Preview, "注…") {
		t.Errorf("the preview is %+v", last)
	}
}

func TestEachMessageCanBeNamed(t *testing.T) {
	m := newMaster(t)
	m.start("orders", "1")
	m.start("refunds", "1")
	m.start("refunds", "x/2")
	m.report("1", admin.StepWorkflow, "orders", admin.StepStarted)
	m.must(m.entries.PutInFlight(t.Context(), "entry", []byte("no message")))
	for of, want := range map[admin.MessageRef]string{
		{ID: "1"}:                        "3 messages have the id",
		{ID: "1", Workflow: "refunds"}:   "<flow/refunds/1>",
		{ID: "1", Workflow: "orders"}:    "<1>",
		{ID: "flow/orders/1"}:            "<flow/orders/1>",
		{ID: "x/2"}:                      "<flow/refunds/x/2>",
		{ID: "2"}:                        "no message",
		{ID: "2", Workflow: "refunds/x"}: "no message",
		{ID: "1", Workflow: "other"}:     "no message",
		{ID: "entry"}:                    "no message",
	} {
		if d, err := m.Show(t.Context(), of, true); !strings.Contains(fmt.Sprint("<", d.Key, ">", err), want) {
			t.Errorf("%+v: got %q, %v; want %s", of, d.Key, err, want)
		}
	}
}

func TestListHasTheNewestMatches(t *testing.T) {
	m, now := newMaster(t), time.Now()
	for i := range 500 {
		msg := codec.Envelope{ID: fmt.Sprint("M-", i), Workflow: fmt.Sprint("w", i%2), State: codec.Done}
		msg.Updated = now.Add(-time.Duration(i+1) * time.Hour).UnixMilli()
		if i%100 == 7 {
			msg.State, msg.Error = codec.Failed, "Card declined"
		}
		b, err := msg.MarshalBinary()
		m.must(err)
		m.must(m.entries.Put(t.Context(), msg.ID, b))
	}
	m.start("orders", "run")
	const hour = 3_600_000
	for q, want := range map[admin.MessageQuery]string{
		{}:                       "501: run M-0 M-1",
		{Workflow: "w1"}:         "250: M-1 M-3 M-5",
		{State: "failed"}:        "5: M-7 M-107 M-207",
		{State: "in-flight"}:     "1: run",
		{State: "given-up"}:      "0:",
		{Search: "cARD"}:         "5: M-7 M-107 M-207",
		{Search: "m-49"}:         "11: M-49 M-490 M-491",
		{Search: "low"}:          "0:",
		{Search: "flow/orders/"}: "1: run",
		{OlderMs: 499 * hour}:    "0:",
		{NewerMs: 3 * hour / 2}:  "2: run M-0",
	} {
		q.Limit = 3
		p := m.List(t.Context(), q)
		got := fmt.Sprint(p.Matches, ":")
		for _, msg := range p.Messages {
			got += " " + msg.ID
		}
		if got != want {
			t.Errorf("%+v: got %s, want %s", q, got, want)
		}
	}
}

// idleMessages returns what a sweep finds out for [Unclaimed].
func (m *master) idleMessages() (ids map[string]bool, busy bool) {
	new(Sweeper).classifyAll(m.API)
	search := m.idle.Load()
	return search.ids, search.busy
}

func TestReportedMessageThatNobodyProcessesCanBeCancelled(t *testing.T) {
	m, of := newMaster(t), admin.MessageRef{ID: "1"}
	m.report("1", admin.StepWorkflow, "orders", admin.StepStarted)
	m.report("1", admin.StepProducer, "charge", admin.StepStarted)
	m.start("w", "a run")
	m.must(m.entries.PutInFlight(t.Context(), "entry", []byte("no message")))
	m.expect("1", "in-flight wait| 1 attempt| 1 in-progress charge")
	_, err := m.Retry(t.Context(), of)
	m.refuses(err, admin.KindRefused, "no run of a workflow")
	if idle, _ := m.idleMessages(); len(idle) > 0 {
		t.Errorf("nobody works on %v", idle)
	}

	m.steps.Release() // the command has exited
	m.expect("1", "in-flight check| 1 attempt| 1 in-doubt charge")
	if idle, _ := m.idleMessages(); !maps.Equal(idle, map[string]bool{"1": true}) {
		t.Errorf("nobody works on %v", idle)
	}

	_, err = m.Cancel(t.Context(), of)
	m.must(err)
	if d := m.show("1", false); d.State != admin.MessageCancelled || d.Attempts != 1 {
		t.Errorf("after the cancel it is %+v", d.Message)
	}
	_, err = m.Cancel(t.Context(), of)
	m.refuses(err, admin.KindRefused, "ended already")
}

func TestCancelStopsTheNextProducerOfAReportedMessage(t *testing.T) {
	m := newMaster(t)
	m.report("1", admin.StepWorkflow, "orders", admin.StepStarted)
	_, err := m.Cancel(t.Context(), admin.MessageRef{ID: "1"})
	m.must(err)

	ship := admin.Step{ID: "1", Kind: admin.StepProducer, Step: "ship", Phase: admin.StepStarted}
	_, err = m.steps.Report(t.Context(), []admin.Step{ship})
	m.refuses(err, admin.KindRefused, "has cancelled")

	m.report("1", admin.StepWorkflow, "orders", admin.StepFailed)
	if got := m.show("1", false).State; got != admin.MessageCancelled {
		t.Errorf("after the end of its workflow the message is %s, want cancelled", got)
	}
}

func TestReportedMessageShowsEachAttempt(t *testing.T) {
	m := newMaster(t)
	m.report("1", admin.StepWorkflow, "orders", admin.StepStarted)
	m.reportStep(admin.Step{ID: "1", Kind: admin.StepService, Step: "check", Phase: admin.StepFailed, Error: "empty"})
	m.reportStep(admin.Step{ID: "1", Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepFailed, Error: "empty"})
	m.report("1", admin.StepWorkflow, "orders", admin.StepStarted)
	m.report("1", admin.StepProducer, "ship", admin.StepStarted)
	m.steps.Release()
	m.reportStep(admin.Step{ID: "1", Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepStarted, Payload: "x"})
	m.report("1", admin.StepProducer, "ship", admin.StepStarted)

	d := m.show("1", false)
	d.Timeline = d.Story
	m.expectTimeline(&d, "| 1 attempt| 1 error check empty| 1 failed  empty"+
		"| 2 attempt| 2 in-doubt ship| 2 interrupted"+
		`| 3 attempt  "x"| 3 in-progress ship`)
}

func TestInheritedMessageThatFailsIsReportedUntilItIsDealtWith(t *testing.T) {
	for name, dealWith := range map[string]func(m *master){
		"completed":        func(m *master) { m.report("1", admin.StepWorkflow, "orders", admin.StepCompleted) },
		"all acknowledged": func(m *master) { m.Acknowledge() },
		"acknowledged": func(m *master) {
			_, err := m.AcknowledgeMessages(t.Context(), []string{"1"})
			m.must(err)
		},
		"cancelled": func(m *master) {
			_, err := m.Cancel(t.Context(), admin.MessageRef{ID: "1"})
			m.must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMaster(t)
			m.report("1", admin.StepWorkflow, "orders", admin.StepStarted)
			m.steps.Release()
			m.report("1", admin.StepWorkflow, "orders", admin.StepFailed)

			m.advises("1", "no master continues it")
			if !m.show("1", true).Dropped {
				t.Error("the message is not shown as dropped, so the dashboard offers no cancel")
			}
			if got := m.cfg.Mirror.Deliveries().Dropped(); !slices.Equal(got, m.listed(admin.MessageFailed)) {
				t.Errorf("the status names %q, want the failed message", got)
			}
			m.clockOffset = time.Hour
			if got := append(m.listed(admin.MessageInFlight), m.listed("unfinished")...); len(got) > 0 {
				t.Errorf("the filters in-flight and unfinished select %q, want nothing", got)
			}

			dealWith(m)
			if got := m.cfg.Mirror.Deliveries().Dropped(); len(got) > 0 {
				t.Errorf("afterwards the status names %q, want nothing", got)
			}
		})
	}
}

func TestServiceIsBusyWithAMessageThatWasLeft(t *testing.T) {
	m := newMaster(t)
	m.report("1", admin.StepWorkflow, "orders", admin.StepStarted)
	m.report("2", admin.StepWorkflow, "orders", admin.StepStarted)
	m.steps.Release() // the command has exited
	for _, id := range []string{"new", "1"} {
		m.report(id, admin.StepWorkflow, "orders", admin.StepStarted)
		if idle, busy := m.idleMessages(); !idle["2"] || busy != (id == "1") {
			t.Errorf("after the start of %s, nobody works on %v, and busy is %v", id, idle, busy)
		}
	}
}

func TestUnclaimed(t *testing.T) {
	// Each word has the ids that nobody works on. The words are half of stuck.ClaimTime apart. A * says that the
	// service processes a message that it has taken up.
	for words, want := range map[string]string{
		"a a a a -":                   "0 0 1 1 0",
		"abc bc bc c c -":             "0 0 0 0 0 0",
		"a ab ac ad":                  "0 0 2 2",
		"ab ab ab b - c c c":          "0 0 2 1 0 0 0 1",
		"a b c d":                     "0 0 0 0",
		"bc* bc* bc* bc c* c* c* c c": "0 0 0 0 0 0 0 0 1",
		strings.Repeat("b* ", 41):     strings.Repeat("0 ", 40) + "1",
	} {
		var u Unclaimed
		var got []string
		for i, word := range strings.Fields(words) {
			idle := map[string]bool{}
			for _, id := range strings.Trim(word, "-*") {
				idle[string(id)] = true
			}
			now := time.Unix(0, 0).Add(time.Duration(i) * stuck.ClaimTime / 2)
			u.observe(now, &idleSet{idle}, strings.HasSuffix(word, "*"))
			got = append(got, fmt.Sprint(u.count))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", words, got, want)
		}
	}
}

func defaultCache(c *cache.Cache) *cache.Named {
	named, err := c.Named(cache.DefaultName)
	if err != nil {
		panic(err)
	}
	return named
}
