package runs

import "github.com/interlok-ha/interlok-ha/internal/flowapi"

// AwaitSteps returns a channel that is closed once no step is in progress, or the term has ended. Call it after Drain.
// The programs receive flowapi.TaskDrain, because a step or a request that waits for a run would wait in vain.
func (e *Engine) AwaitSteps() <-chan struct{} {
	done, t := make(chan struct{}), e.current()
	if t == nil {
		close(done)
		return done
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	workers := map[*worker]bool{}
	for _, q := range t.queues {
		for _, w := range q.workers {
			workers[w] = true
		}
	}
	for w := range workers {
		w.post(flowapi.Task{Type: flowapi.TaskDrain})
	}
	go func() {
		defer close(done)
		for t.ctx.Err() == nil && t.hasSteps() {
			pause(t.ctx, pollEvery)
		}
	}()
	return done
}

// hasSteps reports whether a step is in progress, also one that has outlived its run. It locks mu.
func (t *term) hasSteps() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, attempts := range []map[string]*attempt{t.attempts, t.stray} {
		for _, a := range attempts {
			for _, s := range a.steps {
				if !s.began.IsZero() {
					return true
				}
			}
		}
	}
	return false
}
