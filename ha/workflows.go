package ha

import (
	"context"

	"github.com/interlok-ha/interlok-ha/flow"
)

// hostWorkflows connects Config.Workflows to this instance.
func (c *Cluster) hostWorkflows() (err error) {
	if len(c.cfg.Workflows) > 0 {
		cfg := flow.HostConfig{Workflows: c.cfg.Workflows, Cluster: c.settings.Cluster, LimitWait: c.limitWait}
		cfg.Engine, cfg.Leads = c.node.Flows()
		c.flows, err = flow.NewHost(cfg)
	}
	return err
}

// limitWait returns the context for a call of a workflow's Wait. If a job or request waits for a run during a handover,
// there would be a deadlock: the run waits for the next master, the next master waits for the job or request to return,
// and that waits for the run. So in a job or request, the context ends once the workflows of its term have stopped.
func (c *Cluster) limitWait(ctx context.Context) (context.Context, context.CancelFunc) {
	own := ctx.Value(termKey{c})
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for ctx.Err() == nil {
			c.mu.Lock()
			t := c.endingTerm
			changed := c.changed

			// The context normally shows that Wait was called by a job of this term. But a job need not pass its
			// context on, and a job of Every has none. So once any job is overdue, end all calls of Wait.
			hasOverdueJob := t != nil && t.callsCtx.Err() != nil && t.calls[job] > 0
			holdsUp := (t != nil && own == t) || hasOverdueJob
			c.mu.Unlock()

			if holdsUp {
				cancel(ErrNotMaster)
			}

			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// serveWorkflows runs the workflows of a term in the background. The contexts of their steps end with lasts. No step
// begins once ctx has ended or drain was called. The channel that drain returns is closed when the last step has ended.
func (c *Cluster) serveWorkflows(ctx, lasts context.Context) (drain func() <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})

	go func() {
		defer close(done)
		if c.flows != nil {
			_ = c.flows.Serve(ctx, lasts) // fails only when the term ends, because Join has checked the workflows
		}
	}()

	return func() <-chan struct{} {
		cancel()
		return done
	}
}
