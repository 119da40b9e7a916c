package runs

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first random program")
	programs  = flag.Uint64("programs", effort.Count[uint64](1, 3), "how many random programs")
	stride    = flag.Int("stride", effort.Count(11, 3), "interrupt only after every n-th write")
)

// node is a part of a random program.
type node struct {
	id      int
	kind    string
	name    string // of a step; most are the same on purpose
	kids    []*node
	n       int           // the limit of a map, or how often a step fails at first
	d       time.Duration // a sleep, a timeout or a back-off
	fails   bool
	signals []string // that a wait takes, or that a step sends
	after   *node    // a step does not return before this one has run
}

type program struct {
	*rand.Rand
	nodes []*node
	mail  []string // the signals that are sent from outside, in this order, such as "x1"
}

func oneOf[T any](p *program, all ...T) T { return all[p.IntN(len(all))] }

func (p *program) add(n node) *node {
	n.id = len(p.nodes)
	p.nodes = append(p.nodes, &n)
	return &n
}

func (p *program) grow(depth int) *node {
	n := node{kind: oneOf(p, "step", "step", "step", "step", "step", "step", "sleep", "sleep", "own")}
	if depth > 0 {
		n.kind = oneOf(p, strings.Fields("seq seq map map map try try wait wait call race outwait ask gate")...)
	}
	n.d = oneOf(p, 50*time.Millisecond, 1500*time.Millisecond, 4*time.Second)
	kids := 0
	switch n.kind {
	case "step":
		n.name, n.n, n.fails = oneOf(p, "a", "a", "b/#1.1."), oneOf(p, 0, 0, 0, 1, 2), p.IntN(7) == 0
	case "own":
		n.fails = p.IntN(2) == 0
	case "seq", "map":
		kids, n.n = 2+p.IntN(3), p.IntN(3)
	case "try", "race":
		kids, n.fails = 2, p.IntN(4) == 0
	case "call":
		kids = 1
	case "outwait": // a child fails with its own timeout, long before that of its parent
		expires := p.add(node{kind: "expire", d: n.d})
		n.kind, n.d, n.kids = "race", time.Hour, []*node{expires, p.grow(depth - 1)}
	case "wait":
		kids, n.signals = 2, oneOf(p, []string{"x"}, []string{"y"}, []string{"x", "y"})
		n.d = oneOf(p, 0, n.d, 20*time.Second, 20*time.Second)
	case "ask": // one branch waits for the answer to what the other has yet to ask
		name := []string{fmt.Sprint("reply", len(p.nodes), "-")}
		asks := p.add(node{kind: "step", name: "a", d: n.d, n: p.IntN(2), signals: name})
		waits := p.add(node{kind: "wait", d: flow.Forever, signals: name, kids: []*node{p.grow(depth - 1)}})
		n.kind, n.kids = "map", []*node{waits, asks}
	case "gate": // a sleep has to end while a step of another branch is in progress
		opens := p.add(node{kind: "step", name: "a", d: n.d})
		late := p.add(node{kind: "seq", kids: []*node{p.add(node{kind: "sleep", d: n.d}), opens}})
		n.kind, n.kids = "map", []*node{p.add(node{kind: "step", name: "a", d: n.d, after: opens}), late}
	}
	for range kids {
		n.kids = append(n.kids, p.grow(depth-1-p.IntN(2)))
	}
	return p.add(n)
}

func newProgram(seed uint64) *program {
	p := &program{Rand: rand.New(rand.NewPCG(seed, 0))}
	p.add(node{kind: "try", kids: []*node{p.grow(4), p.grow(2)}, fails: p.IntN(2) == 0})
	count := map[string]int{}
	for range p.IntN(6) {
		name := oneOf(p, "x", "y")
		count[name]++
		p.mail = append(p.mail, fmt.Sprint(name, count[name]))
	}
	return p
}

// trial is one run of a program, as the outside world sees it.
type trial struct {
	*program
	lab     *lab
	w       *flow.Workflow[int, string]
	outcome string

	mu      sync.Mutex        // guards the fields below, which are by node
	keys    map[int]string    // of the steps that have run
	tries   map[int]int       // how often
	sealed  map[int]bool      // the workflow has gone past it
	choices map[int]int       // what Select has returned
	reached map[int]time.Time // first
	sent    map[string]time.Time
	retried bool
}

func (r *trial) locked(f func()) { r.mu.Lock(); defer r.mu.Unlock(); f() }

func (r *trial) seal(n *node) {
	r.sealed[n.id] = true
	for _, k := range n.kids {
		r.seal(k)
	}
}

func (r *trial) effect(ctx context.Context, n *node) (string, error) {
	r.lab.jitter(200 * time.Millisecond)
	for open := n.after == nil; !open && timing.Sleep(ctx, 200*time.Millisecond); {
		r.locked(func() { open = r.tries[n.after.id] > 0 })
	}
	tries := 0
	r.locked(func() {
		again := r.retried && n.fails
		if key := flow.Key(ctx); r.sealed[n.id] && !again || r.keys[n.id] != "" && r.keys[n.id] != key {
			r.lab.t.Errorf("step %d runs as %s; before: %q; passed: %v", n.id, key, r.keys[n.id], r.sealed[n.id])
		}
		r.tries[n.id]++
		r.keys[n.id], tries = flow.Key(ctx), r.tries[n.id]
	})
	switch {
	case tries <= n.n || ctx.Err() != nil:
		return "", errors.New("not now")
	case n.fails:
		return "", flow.Permanent(errors.New("no"))
	case n.signals != nil:
		name := n.signals[0]
		return strconv.Itoa(n.id), flow.Signal[string](name).Send(ctx, r.w, flow.ID(ctx), flow.Key(ctx), name+"1")
	}
	return strconv.Itoa(n.id), nil
}

// choose calls Select, and checks that every attempt gets the same answer.
func (r *trial) choose(ctx context.Context, n *node, cases ...flow.Case) (int, error) {
	i, err := flow.Select(ctx, n.d, cases...)
	if errors.Is(err, flow.ErrSuspended) {
		return 0, err
	}
	if errors.Is(err, flow.ErrTimeout) != (i < 0) {
		r.lab.t.Errorf("wait %d returns %d with the error %v", n.id, i, err)
	}
	r.locked(func() {
		if was, ok := r.choices[n.id]; ok && was != i || i < 0 && time.Since(r.reached[n.id]) < n.d {
			r.lab.t.Errorf("wait %d returns %d after %v, and before %d", n.id, i, time.Since(r.reached[n.id]), was)
		}
		r.choices[n.id] = i
	})
	return i, nil
}

// run is the workflow. It returns all that it has seen as a text, also with an error.
func (r *trial) run(ctx context.Context, n *node) (seen string, err error) {
	r.locked(func() {
		if r.reached[n.id].IsZero() {
			r.reached[n.id] = time.Now()
		}
	})
	defer r.locked(func() {
		if n.kind != "try" && n.kind != "seq" && n.kind != "wait" && !errors.Is(err, flow.ErrSuspended) {
			r.seal(n)
		}
	})
	var more string
	switch n.kind {
	case "step":
		effect := func(ctx context.Context) (string, error) { return r.effect(ctx, n) }
		return flow.Step(ctx, n.name, effect, flow.Backoff(n.d))
	case "sleep":
		return "z", flow.Sleep(ctx, n.d)
	case "expire":
		return flow.Signal[string]("never").Receive(ctx, n.d)
	case "own":
		if n.fails {
			err = flow.Permanent(errors.New("no"))
		}
	case "seq":
		for i := 0; i < len(n.kids) && err == nil; i++ {
			more, err = r.run(ctx, n.kids[i])
			seen += more + ";"
		}
	case "map":
		all, err := flow.Map(ctx, n.kids, n.n, r.run)
		return fmt.Sprint(all), err
	case "try": // it refunds after any error, as a careless user does, so also after ErrSuspended
		if seen, err = r.run(ctx, n.kids[0]); err != nil {
			if errors.Is(err, flow.ErrSuspended) {
				return flow.Step(ctx, "refund", func(context.Context) (string, error) { panic("a refund runs") })
			}
			more, failed := r.run(ctx, n.kids[1])
			if seen += "!" + more; failed != nil || !n.fails {
				err = failed
			}
		}
	case "wait":
		var cases []flow.Case
		for _, name := range n.signals {
			cases = append(cases, flow.Signal[string](name).Into(&seen))
		}
		i, err := r.choose(ctx, n, cases...)
		if err == nil {
			more, err = r.run(ctx, n.kids[-min(i, 0)])
		}
		return seen + "?" + more, err
	case "call":
		return r.w.Call(ctx, n.kids[0].id)
	case "race":
		a, _ := r.w.Spawn(ctx, n.kids[0].id)
		b, _ := r.w.Spawn(ctx, n.kids[1].id)
		i, _ := r.choose(ctx, n, a.Into(&seen), b.Into(&more))
		_, errA := flow.Select(ctx, flow.Forever, a.Into(&seen))
		_, errB := flow.Select(ctx, flow.Forever, b.Into(&more))
		return fmt.Sprint(i, "<", seen, "|", more, ">"), errors.Join(errA, errB)
	}
	return seen, err
}

// expect says what run has to return, without an engine and one step after the other. It adds the steps to ran.
func (r *trial) expect(n *node, mail []string, got map[string]int, ran map[int]bool) (seen string, failed bool) {
	child := func(k *node) (string, bool) {
		if seen, failed := r.expect(k, nil, map[string]int{}, ran); !failed {
			return seen, false
		}
		return "", true
	}
	var more string
	switch n.kind {
	case "step":
		if ran[n.id] = true; !n.fails {
			seen = strconv.Itoa(n.id)
		}
		return seen, n.fails
	case "sleep":
		return "z", false
	case "expire":
		return "", true
	case "own":
		return "", n.fails
	case "seq":
		for i := 0; i < len(n.kids) && !failed; i++ {
			more, failed = r.expect(n.kids[i], mail, got, ran)
			seen += more + ";"
		}
	case "map":
		all, before := []string{}, maps.Clone(got)
		for _, k := range n.kids {
			own := maps.Clone(before)
			more, bad := r.expect(k, mail, own, ran)
			all, failed = append(all, more), failed || bad
			for name := range own {
				got[name] = max(got[name], own[name])
			}
		}
		seen = fmt.Sprint(all)
	case "try":
		if seen, failed = r.expect(n.kids[0], mail, got, ran); failed {
			more, failed = r.expect(n.kids[1], mail, got, ran)
			return seen + "!" + more, failed || n.fails
		}
	case "wait":
		i, first := r.choices[n.id], slices.IndexFunc(mail, func(m string) bool {
			return slices.Contains(n.signals, m[:1]) && m[1:] == strconv.Itoa(got[m[:1]]+1)
		})
		if i >= 0 {
			got[n.signals[i]]++
			seen = fmt.Sprint(n.signals[i], got[n.signals[i]])
		}
		if first >= 0 && seen != mail[first] {
			if at, ok := r.sent[mail[first]]; i >= 0 || ok && at.Sub(r.reached[n.id]) < n.d {
				r.lab.t.Errorf("wait %d has received %q, and not %s", n.id, seen, mail[first])
			}
		}
		more, failed = r.expect(n.kids[-min(i, 0)], mail, got, ran)
		seen += "?" + more
	case "call":
		return child(n.kids[0])
	case "race":
		a, badA := child(n.kids[0])
		b, badB := child(n.kids[1])
		return fmt.Sprint(r.choices[n.id], "<", a, "|", b, ">"), badA || badB
	}
	return seen, failed
}

// post sends the signals from outside, each twice.
func (r *trial) post() {
	for _, m := range r.mail {
		s := flowapi.Signal{Workflow: "w", ID: "1", Name: m[:1], Key: m, Value: []byte(strconv.Quote(m))}
		for range 2 {
			timing.Sleep(r.lab.t.Context(), 400*time.Millisecond)
			r.lab.insist(func(ctx context.Context, e *Engine) bool {
				err := e.Send(ctx, s)
				r.locked(func() {
					if err == nil && r.sent[m].IsZero() {
						r.sent[m] = time.Now()
					}
				})
				return err == nil || admin.KindOf(err) == admin.KindUnknown
			})
		}
	}
}

// retry does what an operator would. Only the steps that have failed may run again, and they fail again.
func (r *trial) retry() {
	r.locked(func() { r.retried = true })
	r.lab.insist(func(ctx context.Context, e *Engine) bool {
		err := e.Retry(ctx, named("1"))
		return err == nil || admin.KindOf(err) == admin.KindRefused
	})
	if again := r.lab.outcome(); again != r.outcome {
		r.lab.t.Errorf("after a retry the outcome is %s, and was %s", again, r.outcome)
	}
}

func try(t *testing.T, p *program, seed uint64, faults map[int]string) *trial {
	r := &trial{program: p, keys: map[int]string{}, tries: map[int]int{}, sealed: map[int]bool{}}
	r.choices, r.reached, r.sent = map[int]int{}, map[int]time.Time{}, map[string]time.Time{}
	synctest.Test(t, func(t *testing.T) {
		r.w = flow.Define("w", func(ctx context.Context, id int) (string, error) {
			seen, err := r.run(ctx, p.nodes[id])
			if p.nodes[id].kind == "expire" {
				return "", err
			} else if err != nil {
				return "", flow.Permanent(errors.New(strconv.Quote(seen)))
			}
			return seen, nil
		}, flow.Concurrency(1+int(seed%3)))
		r.lab = newLab(t, seed, faults, r.w)
		r.lab.start(strconv.Itoa(len(p.nodes) - 1))
		go r.post()
		if r.outcome = r.lab.outcome(); strings.HasPrefix(r.outcome, "failed") {
			r.retry()
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		ran := map[int]bool{}
		seen, failed := r.expect(p.nodes[len(p.nodes)-1], p.mail, map[string]int{}, ran)
		if want := map[bool]string{false: "done ", true: "failed "}[failed] + strconv.Quote(seen); r.outcome != want {
			t.Errorf("the outcome is %s, want %s", r.outcome, want)
		}
		keys := slices.Compact(slices.Sorted(maps.Values(r.keys)))
		if !maps.EqualFunc(r.keys, ran, func(string, bool) bool { return true }) || len(keys) != len(ran) {
			t.Errorf("the steps were %v, want %v, each with its own key", r.keys, slices.Sorted(maps.Keys(ran)))
		}
		if t.Failed() {
			_, events, _ := r.lab.master().Read(named("1"))
			t.Logf("-seed %d, faults %v:\n%s", seed, faults,
				strings.ReplaceAll(string(appendLine(nil, events)), "},", "\n"))
		}
	})
	return r
}

// Each program is interrupted after each of its writes in each way, and every other time once more soon afterwards.
func TestRandomProgramsSurviveAFaultAtEachWrite(t *testing.T) {
	ways := []string{diesKeeping, diesLosing, programDies, handsOver}
	var trials, struck, same, steps int
	for seed := *firstSeed; seed < *firstSeed+*programs; seed++ {
		p := newProgram(seed)
		calm := try(t, p, seed, nil)
		steps += len(calm.keys)
		for write := 1 + int(seed)%*stride; write <= calm.lab.writes; write += *stride {
			for _, how := range ways {
				faults := map[int]string{write: how}
				if p.IntN(2) == 0 {
					faults[write+1+p.IntN(8)] = oneOf(p, ways...)
				}
				r := try(t, p, seed, faults)
				if trials++; r.lab.writes >= write {
					struck++
				}
				if !maps.Equal(r.choices, calm.choices) { // the delay has changed what came first
					continue
				}
				if same++; r.outcome != calm.outcome || !maps.Equal(r.keys, calm.keys) {
					t.Fatalf("-seed %d, faults %v: %s %v, want %s %v",
						seed, faults, r.outcome, r.keys, calm.outcome, calm.keys)
				}
			}
		}
	}
	t.Logf("%d programs with %d steps; %d trials, %d reached their fault, %d had the choices of the calm run",
		*programs, steps, trials, struck, same)
}
