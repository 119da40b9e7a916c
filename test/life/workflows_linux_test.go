package life

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// workflowsVariable makes the service run workflows. Its value is "go", or the folder with the program in Python.
const workflowsVariable = "LIFE_WORKFLOWS"

// workflowsPlace returns the value of workflowsVariable without its mode.
func workflowsPlace() string { return strings.TrimSuffix(os.Getenv(workflowsVariable), orderedMode) }

// workflowsSetting returns the assignment of workflowsVariable for this life.
func (l *life) workflowsSetting() string {
	mode := unless(!l.checksOrder(), orderedMode)
	if l.has("python") {
		return workflowsVariable + "=" + l.dir + "/python" + mode
	}
	return workflowsVariable + "=" + unless(!l.has("workflows"), "go%s", mode)
}

// installPython copies the program and the package to a place that all hosts see. It also links the test's Python
// there, because the PATH of a host has only the system's.
func (l *life) installPython() {
	check(os.CopyFS(l.dir+"/python", os.DirFS(l.pythonPackage())))
	check(os.CopyFS(l.dir+"/python", os.DirFS("testdata")))

	interpreter := must(exec.Command("python3", "-c", "import sys; print(sys.executable, end='')").Output())
	check(os.Symlink(string(interpreter), l.dir+"/python/python3"))
}

// workflows are the workflows of a service in Go. They write these lines to the journal:
//
//	started RUN         Start has returned
//	due TIME            the schedule's run for this time was called
//	effect KEY CALLED   a step runs; Step was called at the time CALLED
//	result KEY VALUE    Step has returned this value; each run of a step returns another
//	ended RUN           the last step has returned
type workflows struct {
	worker
	orders *flow.Workflow[string, bool]
	board  *flow.Workflow[string, bool] // board is nil in a life without order keys.
	all    []flow.Definition
}

// defineWorkflows returns an empty list of workflows unless this life has some in Go.
func defineWorkflows() *workflows {
	w := &workflows{}
	if workflowsPlace() != "go" {
		return w
	}
	w.journal = must(net.Dial("unix", journalSocket))
	backoff := flow.Backoff(50 * time.Millisecond)
	const packed = flow.Signal[string]("packed")
	parcels := flow.Define("parcels", func(ctx context.Context, order string) (bool, error) {
		if err := w.steps(ctx, "parcels", "pack"); err != nil {
			return false, err
		}
		return flow.Step(ctx, "notify", func(ctx context.Context) (bool, error) {
			return true, packed.Send(ctx, w.orders, order, flow.Key(ctx), order)
		})
	}, backoff)
	pack := func(ctx context.Context) error {
		_, err := parcels.Call(ctx, flow.ID(ctx))
		return err
	}
	label := func(ctx context.Context) error {
		if _, err := packed.Receive(ctx, flow.Forever); err != nil {
			return err
		}
		return w.stepsIn(ctx, "orders", "1.2.", "label")
	}
	w.orders = flow.Define("orders", func(ctx context.Context, _ string) (bool, error) {
		err := w.steps(ctx, "orders", "charge")
		if err == nil {
			err = flow.All(ctx, pack, label)
		}
		if err == nil {
			err = flow.Sleep(ctx, 300*time.Millisecond)
		}
		if err == nil {
			err = w.steps(ctx, "orders", "ship", "mail")
		}
		return w.end(ctx, "orders", err)
	}, backoff)
	ticks := flow.Define("ticks", func(ctx context.Context, due time.Time) (bool, error) {
		w.say("due", due.Format(time.RFC3339))
		return w.end(ctx, "ticks", w.steps(ctx, "ticks", "tick"))
	}, backoff, flow.Schedule("* * * * * *", "UTC"))
	w.all = []flow.Definition{w.orders, ticks, parcels}
	if hasOrderKeys() {
		w.defineBoard()
	}
	return w
}

func (w *workflows) steps(ctx context.Context, workflow string, names ...string) error {
	return w.stepsIn(ctx, workflow, "", names...)
}

func (w *workflows) stepsIn(ctx context.Context, workflow, branch string, names ...string) error {
	for _, name := range names {
		called := int64(boottime.Now())
		value, err := flow.Step(ctx, name, func(ctx context.Context) (string, error) {
			if rand.IntN(10) == 0 {
				return "", errors.New("it fails now and then")
			}
			w.say("effect", flow.Key(ctx), called)
			time.Sleep(rand.N(150 * time.Millisecond))
			return unique(), nil
		})
		if err != nil {
			return err
		}
		w.say("result", workflow+"/"+flow.ID(ctx)+"/"+name+"#"+branch+"1", value)
	}
	return nil
}

func (w *workflows) end(ctx context.Context, workflow string, err error) (bool, error) {
	if err == nil {
		w.say("ended", workflow+"/"+flow.ID(ctx))
	}
	return true, err
}

// start starts one order, and sometimes a few runs with an order key.
func (w *workflows) start(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if id := unique(); w.orders != nil && w.orders.Start(ctx, id, id) == nil {
		w.say("started", "orders/"+id)
	}
	w.startBurst(ctx)
}

// serve runs the workflows of a command until it is stopped. Like a real program, the service ends if they fail.
func (w *workflows) serve(ctx context.Context) {
	switch where := workflowsPlace(); where {
	case "":
	case "go":
		check(flow.Run(ctx, w.all...))
	default:
		python := exec.Command(where+"/python3", where+"/workflows.py")
		python.Stderr = os.Stderr
		check(python.Start())
		_ = python.Wait() // the signal to stop ends it too
		select {          // the keeper sends its signal to both processes, one after the other
		case <-ctx.Done():
		case <-time.After(time.Second):
			check(fmt.Errorf("the program in Python has ended by itself: %v", python.ProcessState))
		}
	}
}

// progress is what the journal knows of the runs of workflows.
type progress struct {
	open     map[string]time.Duration // when each run was started that has not ended
	ended    map[string]bool
	results  map[string]result // the first result of each step
	effects  map[string]bool   // the keys of all steps that have run
	due      time.Time         // the latest due time that has a run
	wrong    string            // describes a completed step that has run again
	repeated string            // the key of a step that has run twice, completed or not
	ordered  []orderEvent      // These are the lines about runs with order keys.
}

type result struct {
	value string
	at    time.Duration
}

func newProgress() progress {
	return progress{
		open:    map[string]time.Duration{},
		ended:   map[string]bool{},
		results: map[string]result{},
		effects: map[string]bool{},
	}
}

// recordWorkflow records a line of a workflow. The caller holds j.mu.
func (j *journal) recordWorkflow(at time.Duration, words []string) {
	p := &j.progress
	started := func(name string) {
		if j.kept[codec.RunPrefix+name] = at; !p.ended[name] {
			p.open[name] = at
		}
	}
	switch words[1] {
	case "started":
		started(words[2])
	case "due": // a run for one due time promises runs for all earlier ones
		due := must(time.Parse(time.RFC3339, words[2]))
		for p.due = cmp.Or(p.due, due.Add(-time.Second)); p.due.Before(due); {
			p.due = p.due.Add(time.Second)
			started("ticks/" + p.due.Format(time.RFC3339))
		}
	case "effect": // a master that was frozen may still run the step that it had begun, so the time of the call counts
		if first, ok := p.results[words[2]]; ok && first.at < parseTime(words[3]) {
			p.wrong = fmt.Sprintf("the step %s had completed at %s, and ran again", words[2], stamp(first.at))
		}
		if p.effects[words[2]] {
			p.repeated = words[2]
		}
		p.effects[words[2]] = true
	case "result":
		if first, ok := p.results[words[2]]; !ok {
			p.results[words[2]] = result{words[3], at}
		} else if first.value != words[3] {
			p.wrong = fmt.Sprintf("the step %s had completed at %s, and got another result", words[2], stamp(first.at))
		}
	case "queued", "posted", "requeue":
		p.ordered = append(p.ordered, orderEvent{kind: words[1], id: words[2], called: parseTime(words[3]), at: at})
	case "ended":
		p.ended[words[2]] = true
		delete(p.open, words[2])
	}
}

// unfinished says what still has to happen of the runs that were started or due by the given time, or is empty. It
// leaves out the runs that the master lacks, because audit reports those.
func (j *journal) unfinished(has map[string]bool, by time.Duration) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	for name, started := range j.progress.open {
		if started < by && has[codec.RunPrefix+name] {
			return fmt.Sprintf("the run %s was started at %s, and has not ended", name, stamp(started))
		}
	}
	owed := time.Now().Add(by - boottime.Now()).Truncate(time.Second)
	return unless(!j.progress.due.Before(owed), "the schedule has not fired since %v", j.progress.due)
}

// takeRepeated returns the key of a step that has run twice since the last call, or "".
func (j *journal) takeRepeated() (key string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	key, j.progress.repeated = j.progress.repeated, ""
	return key
}

func TestAuditJudgesWorkflows(t *testing.T) {
	const first, third = "2026-01-01T00:00:01Z", "2026-01-01T00:00:03Z"
	has := map[string]bool{"flow/w/here": true, "flow/ticks/" + first: true, "flow/ticks/" + third: true}
	for lines, want := range map[string]string{
		"1 started w/here; 2 effect a 1; 4 effect a 3; 5 result a x; 6 result a x; 7 ended w/here": "",
		"4 result a x; 5 effect a 1":                  "",
		"1 ended w/here; 2 started w/here":            "",
		"1 started w/here":                            "has not ended",
		"1 started w/gone":                            "flow/w/gone",
		"2 result a x; 4 effect a 3":                  "ran again",
		"2 result a x; 4 result a y":                  "another result",
		"1 due " + first + "; 2 due " + third:         "flow/ticks/2026-01-01T00:00:02Z",
		"1 due " + first + "; 2 due " + first:         "has not ended",
		"1 due " + first + "; 2 ended ticks/" + first: "",
	} {
		j := newJournal()
		for line := range strings.SplitSeq(lines, ";") {
			j.record(&run{}, strings.Fields(line))
		}
		j.progress.due = time.Now()
		unfinished := j.unfinished(has, 50)
		if got := cmp.Or(j.audit(has, 50), unfinished); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", lines, got, want)
		}
	}
	if got := newJournal().unfinished(nil, boottime.Now()); !strings.Contains(got, "has not fired") {
		t.Errorf("a schedule that never fires: got %q", got)
	}
}
