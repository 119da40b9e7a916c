package ha

import (
	"context"

	"github.com/interlok-ha/interlok-ha/flow"
)

// hostWorkflows connects Config.Workflows to this instance.
func (c *Cluster) hostWorkflows() (err error) {
	if len(c.cfg.Workflows) > 0 {
		cfg := flow.HostConfig{Workflows: c.cfg.Workflows, Cluster: c.settings.Cluster}
		cfg.Engine, cfg.Leads = c.node.Flows()
		c.flows, err = flow.NewHost(cfg)
	}
	return err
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
