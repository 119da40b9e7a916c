package instance

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/cacheapi"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// keptMessages is how many finished messages the caches of TestHooksModelOfSharedIDs keep.
const keptMessages = 8

// modelWorkflow is one of the workflows that share their ids.
type modelWorkflow struct {
	name  string
	style style
	once  bool
}

var modelWorkflows = []modelWorkflow{
	{"billing", wrapped, true},
	{"shipping", posted, true},
	{"audit", wrapped, false},
	{"report", posted, false},
	{"mail", delivered, true},
}

// TestHooksModelOfSharedIDs passes a few ids through several workflows, puts entries under the same keys, and lets the
// cache evict the messages. A workflow that refuses duplicates must never repeat what it has completed, and no
// acknowledged entry may be lost.
func TestHooksModelOfSharedIDs(t *testing.T) {
	t.Parallel()
	counts := map[string]int{}
	synctest.Test(t, func(t *testing.T) {
		small := func(cfg *cache.Config) { cfg.MaxMessages = keptMessages }
		w := &sharedWorld{hooksCluster: newHooksCluster(t, *programSeed, small), counts: counts}
		defer w.close()

		for i := range uint64(*programs / 4) {
			w.runProgram(*programSeed + i)
			if t.Failed() {
				t.Fatalf("the program %d has failed:\n%s", *programSeed+i, strings.Join(w.log, "\n"))
			}
		}
	})

	for _, event := range []string{"evicted", "duplicate", "refused put", "refused begin", "takeover"} {
		if counts[event] == 0 && *programs >= 100 {
			t.Errorf("no program had any %s", event)
		}
	}
}

// sharedWorld is a cluster, and what its program knows about one id.
type sharedWorld struct {
	*hooksCluster
	counts map[string]int
	rng    *rand.Rand
	log    []string

	id      string
	doneBy  map[string]bool // the workflows that have completed the id
	entry   string          // the value of the acknowledged entry under that key, or ""
	fillers int
}

func (w *sharedWorld) note(event string, details ...any) {
	w.counts[event]++
	w.log = append(w.log, fmt.Sprint(event, details))
}

func (w *sharedWorld) runProgram(seed uint64) {
	w.rng = rand.New(rand.NewPCG(seed, 0))
	w.log = nil
	w.id = fmt.Sprint("o-", seed)
	w.doneBy = map[string]bool{}
	w.entry = ""

	for range 25 {
		switch dice := w.rng.IntN(100); {
		case dice < 65:
			w.process(modelWorkflows[w.rng.IntN(len(modelWorkflows))], w.rng.IntN(3) > 0)
		case dice < 80:
			w.evict()
		case dice < 88:
			w.put()
		case dice < 98:
			w.remove()
		default:
			w.note("takeover")
			time.Sleep(10 * time.Millisecond) // The simulated slave receives all writes.
			w.takeOver(func() {})
		}
		w.checkEntry()
	}
}

// process runs one attempt of a workflow, with one producer.
func (w *sharedWorld) process(workflow modelWorkflow, succeeds bool) {
	w.note("attempt", workflow, succeeds)
	attempt, err := w.master.begin(workflow.name, w.id, workflow.style, workflow.once)
	if attempt != nil {
		w.finish(workflow, attempt, succeeds)
		return
	}

	switch {
	case workflow.once && w.doneBy[workflow.name]:
		w.note("duplicate")
	case w.entry != "" && errors.Is(err, ledger.ErrIDOfEntry):
		w.note("refused begin")
	default:
		w.t.Errorf("%s is refused with %v, want it to run", workflow.name, err)
	}
}

func (w *sharedWorld) finish(workflow modelWorkflow, attempt modelAttempt, succeeds bool) {
	if workflow.once && w.doneBy[workflow.name] {
		w.t.Errorf("%s runs again, although it has completed %s", workflow.name, w.id)
	}

	// Without its record, a workflow that accepts duplicates runs, but must not publish.
	publishes, _ := attempt.beginProducer("send")
	if publishes {
		attempt.endProducer(true)
	}
	if publishes && w.entry != "" && workflow.style != delivered {
		w.t.Errorf("%s publishes, although its id is the key of an entry", workflow.name)
	}

	if attempt.end(succeeds) && succeeds {
		w.doneBy[workflow.name] = true
	}
}

// evict finishes more messages than the cache keeps, in each of the workflows.
func (w *sharedWorld) evict() {
	for _, workflow := range modelWorkflows {
		step := w.master.profiler.Workflow(workflow.name, profiler.Once())
		for range keptMessages {
			w.fillers++
			w.must(step.Do(w.t.Context(), fmt.Sprint("filler-", w.fillers), func(context.Context) error { return nil }))
		}
	}

	if _, isStored := w.master.mirror.Get(w.id); !isStored && len(w.doneBy) > 0 {
		w.note("evicted")
	}
}

func (w *sharedWorld) api() cacheapi.API {
	return cacheapi.New(cacheapi.Config{Cache: w.master.cache.Internal(), Ledger: w.master.ledger})
}

func (w *sharedWorld) put() {
	value := fmt.Sprint("value-", len(w.log))
	_, hasMessage := w.master.mirror.Get(w.id)
	err := w.api().Put(w.t.Context(), cache.DefaultName, w.id, []byte(value), false)

	switch {
	case hasMessage && admin.KindOf(err) == admin.KindRefused:
		w.note("refused put")
	case !hasMessage && err == nil:
		w.note("put")
		w.entry = value
	default:
		w.t.Errorf("Put = %v, and the key has a message: %v", err, hasMessage)
	}
}

func (w *sharedWorld) remove() {
	if w.entry != "" {
		w.note("remove")
		w.must(w.entries().Remove(w.t.Context(), w.id))
		w.entry = ""
	}
}

func (w *sharedWorld) entries() *cache.Named {
	named, err := w.master.cache.Named(cache.DefaultName)
	w.must(err)
	return named
}

func (w *sharedWorld) checkEntry() {
	if got, _ := w.entries().Get(w.id); w.entry != "" && string(got.Value) != w.entry {
		w.t.Errorf("the entry has the value %q, want %q", got.Value, w.entry)
	}
}

func TestPutOntoAMessageThatIsNotWrittenYetIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &sharedWorld{hooksCluster: newHooksCluster(t, 1, nil)}
		defer w.close()

		for _, workflow := range modelWorkflows {
			attempt, err := w.master.begin(workflow.name, workflow.name, workflow.style, workflow.once)
			w.must(err)
			err = w.api().Put(t.Context(), cache.DefaultName, workflow.name, []byte("paid"), false)
			if !errors.Is(err, ledger.ErrKeyOfMessage) {
				t.Errorf("Put during an attempt that is %v = %v, want %v", workflow.style, err, ledger.ErrKeyOfMessage)
			}
			attempt.end(true)
		}
	})
}

// The eviction of one record archives its neighbours too, although the cache still has them.
func TestRemovalFreesAnIDForEachWorkflowThatHasCompletedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small := func(cfg *cache.Config) { cfg.MaxMessages = keptMessages }
		w := &sharedWorld{hooksCluster: newHooksCluster(t, 1, small)}
		defer w.close()

		pass := func(id string) {
			for _, workflow := range []string{"billing", "shipping"} {
				step := w.master.profiler.Workflow(workflow, profiler.Once())
				if err := step.Do(t.Context(), id, func(context.Context) error { return nil }); err != nil {
					t.Errorf("%s refuses %s: %v", workflow, id, err)
				}
			}
		}
		for i := range keptMessages + 2 {
			pass(fmt.Sprint("o-", i))
		}

		const id = "o-5"
		if _, isStored := w.master.mirror.Get(id); !isStored || len(w.master.cache.Internal().Archive().Find(id)) != 2 {
			t.Fatalf("%s is not both in the cache and archived for each workflow", id)
		}
		w.must(w.api().Remove(t.Context(), cache.DefaultName, id))
		pass(id)
	})
}

func TestFullCacheLetsEachOtherWorkflowBeginOneMessage(t *testing.T) {
	for _, s := range []style{posted, wrapped, delivered} {
		synctest.Test(t, func(t *testing.T) {
			c := newHooksCluster(t, 1, func(cfg *cache.Config) { cfg.MaxInFlight = 2 })
			defer c.close()

			var open []modelAttempt
			publishes := func(workflow, id string) (runs bool) {
				if attempt, _ := c.master.begin(workflow, id, s, true); attempt != nil {
					if runs, _ = attempt.beginProducer("send"); runs {
						attempt.endProducer(true)
					}
					open = append(open, attempt)
				}
				return runs
			}

			got := fmt.Sprint(publishes("mails", "m-1"), publishes("mails", "m-2"), publishes("mails", "m-3"),
				publishes("payroll", "p-1"), publishes("payroll", "p-2"))
			if want := "true true false true false"; got != want {
				t.Errorf("three mails and two salaries that are %v publish: %s, want %s", s, got, want)
			}
			for _, attempt := range open {
				attempt.end(true)
			}
		})
	}
}
