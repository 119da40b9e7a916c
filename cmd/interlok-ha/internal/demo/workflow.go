package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/node"
)

// refundSteps are the steps of the demo's workflow. Its first master is killed during slowStep.
var refundSteps = []string{"credit", slowStep, "notify"}

const slowStep = "restock"

// progress is the status line for a step of the workflow that begins. Without a step, the workflow has ended.
type progress struct {
	Step    string   `json:"step"`
	Key     string   `json:"key"`
	Results []string `json:"results"` // of the steps before it
}

// runRefund runs the workflow in a child process, for one term. Each master starts the same run, so only the first
// start counts. Its input is the token of that term, in which slowStep does not end.
func runRefund(ctx context.Context, n *node.Node, token, name string, say *statusWriter) error {
	refund := flow.Define("refund", func(ctx context.Context, firstToken string) (results []string, _ error) {
		for _, step := range refundSteps {
			result, err := flow.Step(ctx, step, func(ctx context.Context) (string, error) {
				say.json("workflow", progress{step, flow.Key(ctx), results})
				if step == slowStep && token == firstToken {
					<-ctx.Done()
				}
				return step + " on " + name, ctx.Err()
			})
			if err != nil {
				return nil, err
			}
			results = append(results, result)
		}
		return results, nil
	})

	cfg := flow.HostConfig{Workflows: []flow.Definition{refund}} // package ha does this for ha.Config.Workflows
	cfg.Engine, cfg.Leads = n.Flows()
	host, err := flow.NewHost(cfg)
	if err != nil {
		return err
	}
	defer host.Close()

	served := make(chan error)
	go func() { served <- host.Serve(ctx, ctx) }()

	var results []string
	if err = refund.Start(ctx, "r-1", token); err == nil || errors.Is(err, flow.ErrDiffers) {
		results, err = refund.Wait(ctx, "r-1")
	}
	if err == nil {
		say.json("workflow", progress{Results: results})
	}
	return errors.Join(err, <-served)
}

// refundRun is what the demo has seen of the workflow.
type refundRun struct {
	credited string   // the result of the first step, as slowStep first saw it
	results  []string // nil until the workflow has ended
}

// progressed prints and checks the progress of the workflow. The caller holds p.mu.
func (p *play) progressed(i *instance, e progress) {
	r := &p.refund
	switch {
	case r.results != nil: // Each later master reads the result too.
	case e.Step == "":
		r.results = e.Results
		p.detail(i.name, "workflow has ended: %s", strings.Join(r.results, ", "))
		if r.credited != "" && r.credited != r.results[0] {
			p.wrong = append(p.wrong, fmt.Sprintf("the workflow had completed %s, and did it again", r.credited))
		}
	case e.Step == slowStep && r.credited == "":
		r.credited = e.Results[0]
		p.note(i.name, plain, "also runs a workflow of package flow, whose step %s is slow", e.Step)
	case e.Step == slowStep:
		p.note(i.name, plain, "resumes the workflow at its step %s", e.Step)
	default:
		p.detail(i.name, "workflow: step %s", e.Key)
	}
}
