package runs

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// defaultConcurrency is how many runs of one workflow are in progress at once, unless its program says otherwise.
const defaultConcurrency = 64

// A run whose attempts are interrupted again and again may be what kills the process. Such suspects take turns, so that
// innocent runs are not given up together with it. A turn ends when a step completes, or after the time that
// suspectTimeout returns.
const (
	crashesUntilSuspect = 2
	maxCrashes          = 5
)

// suspectTimeout returns for how long a run that is suspected of killing its process keeps other such runs waiting: 10
// s after two crashes, 100 s after three, and 1000 s after four.
func suspectTimeout(crashes int) time.Duration {
	turn := 10 * time.Second
	for range crashes - crashesUntilSuspect {
		turn *= 10
	}
	return turn
}

// queue has the runs of one workflow that wait for a slot. Runs that are suspected of killing their process come first,
// then resumed runs, and new runs last.
type queue struct {
	name                     string
	suspects, resumed, fresh []*run
	active                   int // attempts in progress
	inLine                   int // how many of its runs have requested reserved memory; see memoryLine
	runs                     int // how many of term.runs belong to the workflow

	lanes     map[string]*lane // Each order key of an unfinished run has a lane.
	contended map[*lane]bool   // Runs wait in these lanes.
	keyed     int              // This many of the workflow's runs have an order key.
	keyless   keylessEnds
	refusals  refusals

	lastFailure  failure // This is the latest failure of any run.
	otherFailure failure // This is the latest failure of another run than that one.

	settings     flowapi.Workflow // the settings of the worker that has joined last
	workers      []*worker
	lastServed   time.Time // when the queue was made, or a worker last left
	lastProgress time.Time // when a step last completed, a slot became free, or no run waited for one
	schedule     schedule
}

func (q *queue) len() int { return len(q.suspects) + len(q.resumed) + len(q.fresh) }

// worker is a program that is connected through Engine.Work, and receives tasks.
type worker struct {
	wantsGivenUp bool
	leaving      atomic.Bool
	wake         chan struct{} // receives a value when tasks is no longer empty

	// term.mu guards these fields.
	tasks  []flowapi.Task
	active int
}

// post queues a task for the worker. The caller holds term.mu.
func (w *worker) post(task flowapi.Task) {
	w.tasks = append(w.tasks, task)
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// postGivenUp lets the program log that a run was given up, where its error tracker sees it.
func (w *worker) postGivenUp(r *run, attempt, why string) {
	if w.wantsGivenUp {
		task := flowapi.Task{Type: flowapi.TaskGivenUp, Attempt: attempt, Error: why}
		task.Workflow = r.queue.name
		task.ID = r.id()
		w.post(task)
	}
}

// queue returns the queue of a workflow, and creates it on first use.
func (t *term) queue(workflow string) *queue {
	if t.queues[workflow] == nil {
		t.noteWorkflow()
		t.queues[workflow] = &queue{
			name:         workflow,
			lanes:        map[string]*lane{},
			contended:    map[*lane]bool{},
			lastServed:   time.Now(),
			lastProgress: time.Now(),
		}
	}
	return t.queues[workflow]
}

// enqueue puts a run into its queue, or lets it sleep if the time wake is in the future.
func (t *term) enqueue(r *run, resumed bool, wake int64) {
	q := r.queue
	switch {
	case r.isBehind(), r.isDeferred: // The run is enqueued again when its turn begins.
		return
	case wake > time.Now().UnixMilli():
		t.sleep(r, wake)
		return
	case r.crashes >= crashesUntilSuspect:
		q.suspects = append(q.suspects, r)
	case resumed:
		q.resumed = append(q.resumed, r)
	default:
		q.fresh = append(q.fresh, r)
	}
	t.dispatch(q)
}

// freeWorker returns the worker for the next attempt, or nil if none may begin.
func (t *term) freeWorker(q *queue) (free *worker) {
	if t.stopping() || t.isPaused() || q.freeSlots() <= 0 {
		return nil
	}

	for _, w := range q.workers {
		if !w.leaving.Load() && (free == nil || w.active < free.active) {
			free = w
		}
	}
	return free
}

func (q *queue) freeSlots() int { return cmp.Or(q.settings.Concurrency, defaultConcurrency) - q.active }

func (t *term) stopping() bool { return t.draining.Load() || t.ctx.Err() != nil }

// dispatch begins attempts for the runs in a queue, as long as a worker and a slot are free. A run for which memory is
// lacking waits in term.memoryLine instead.
func (t *term) dispatch(q *queue) {
	for w := t.freeWorker(q); w != nil; w = t.freeWorker(q) {
		from := &q.fresh
		if len(q.suspects) > 0 && t.suspectMayBegin() {
			from = &q.suspects
		} else if len(q.resumed) > 0 {
			from = &q.resumed
		}
		if len(*from) == 0 {
			return
		}

		r := (*from)[0]
		(*from)[0] = nil
		*from = (*from)[1:]
		if r.ended {
			continue
		}

		switch {
		case t.isContested(r):
			t.sleep(r, time.Now().Add(tickEvery).UnixMilli())
		case !t.hasRoom(r, 0):
			t.joinLine(r).heldBack = true
		case t.load(r):
			t.beginAttempt(r, w)
			_ = t.save(r) // the worker tries again before it sends the task
		}
	}
}

func (t *term) dispatchAll() {
	for _, q := range t.queues {
		t.dispatch(q)
	}
}

// suspectMayBegin reports whether a run that is suspected of killing its process may begin an attempt. Such runs take
// turns, so that a crash is blamed on the right one.
func (t *term) suspectMayBegin() bool {
	return t.suspect == nil || time.Since(t.suspect.began) > suspectTimeout(t.suspect.run.crashes)
}

// Work passes the runs of the given workflows to send, until ctx or the term ends. Before a term it waits for one.
func (e *Engine) Work(ctx context.Context, work flowapi.Work, send func(flowapi.Task) error) error {
	if err := work.Check(); err != nil {
		return usageError(err)
	}

	id := rand.Text()
	w := &worker{wantsGivenUp: work.WantsGivenUp, wake: make(chan struct{}, 1)}
	e.workers.Store(id, w)
	defer e.workers.Delete(id)
	if err := send(flowapi.Task{Type: flowapi.TaskReady, Attempt: id}); err != nil {
		return err
	}

	t := e.current()
	for ; t == nil; t = e.current() {
		if !timing.Sleep(ctx, pollEvery) {
			return nil
		}
	}

	t.join(w, work)
	defer t.leave(w)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.ctx.Done():
			return nil
		case <-w.wake:
		}
		if err := t.deliver(ctx, w, send); err != nil {
			return e.cfg.toAPIError(err)
		}
	}
}

// deliver sends the tasks of a worker, each once its attempt is committed. It locks mu.
func (t *term) deliver(ctx context.Context, w *worker, send func(flowapi.Task) error) error {
	t.mu.Lock()
	tasks := w.tasks
	w.tasks = nil
	t.mu.Unlock()

	// Skip the task of an attempt that has ended while the task was queued.
	for _, task := range tasks {
		t.mu.Lock()
		a := t.attempts[task.Attempt]
		t.mu.Unlock()
		if a == nil && task.Type == flowapi.TaskRun {
			continue
		}
		if a != nil {
			if err := t.commit(ctx, a.run); err != nil {
				return err
			}
		}
		if err := send(task); err != nil {
			return err
		}
	}
	return nil
}

// join adds a worker to the queues of its workflows. It locks mu.
func (t *term) join(w *worker, work flowapi.Work) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range work.Workflows {
		q := t.queue(f.Name)
		if f.Cron != q.settings.Cron || f.Zone != q.settings.Zone {
			times, _ := f.Schedule() // Work has checked it
			q.schedule = schedule{times: times}
		}

		q.settings = f
		if f.Cron == "" && t.store.has(cursorKey(q)) { // a schedule that returns later begins anew
			t.writeCursor(q, time.Now())
		}

		q.workers = append(q.workers, w)
		t.dispatch(q)
	}
}

// leave removes a worker whose program has disconnected, and returns its runs to their queues. Unless the program was
// stopped on purpose, that counts as a crash for each of them. It locks mu.
func (t *term) leave(w *worker) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, q := range t.queues {
		if i := slices.Index(q.workers, w); i >= 0 {
			q.workers = slices.Delete(q.workers, i, i+1)
			q.lastServed = time.Now()
		}
	}

	for _, a := range t.lateAttempts {
		if a.worker == w {
			t.dropLate(a)
		}
	}

	for _, a := range t.attempts {
		if a.worker != w {
			continue
		}
		if t.draining.Load() || w.leaving.Load() { // the program was stopped, so the run is not to blame
			t.suspend(a)
			continue
		}

		t.releaseAttempt(a)
		a.run.rec.Ended = a.ended
		t.interrupt(a.run)
		_ = t.save(a.run) // the record keeps the steps that were in progress
		a.run.crashes++
		t.enqueue(a.run, true, 0)
	}
}
