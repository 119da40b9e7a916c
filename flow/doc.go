// Package flow has workflows that resume where they stopped, after an error, a crash or a takeover.
//
// A workflow is a plain function, and each of its effects is a [Step]. The result of a step is committed in the
// cluster's cache. When the function is called again, on this machine or on the next master, a step that has
// completed returns that result without running:
//
//	var orders = flow.Define("orders", func(ctx context.Context, o Order) (string, error) {
//		ref, err := flow.Step(ctx, "charge", func(ctx context.Context) (string, error) {
//			return bank.Charge(ctx, o, flow.Key(ctx))
//		})
//		if err != nil {
//			return "", err
//		}
//		return flow.Step(ctx, "ship", func(ctx context.Context) (string, error) { return ship(ctx, o, ref) })
//	})
//
// A program with package ha lists its workflows in Config.Workflows. A program that is the command of
// `interlok-ha run` calls [Run]. Both then use [Workflow.Start] and [Workflow.Wait].
//
// The code outside of steps runs many times, so it must have no effects, and must call the same steps each time. It
// returns the errors of Step and [Sleep], because they also end an attempt that is to be resumed later. The step that
// is in progress when a master dies runs again; pass its [Key] to the receiver. Inputs and results are stored as JSON.
//
// [Map] and [All] run branches in parallel, a [Signal] brings an event from outside, and [Workflow.Call] runs a child.
// [OrderBy] keeps the runs with one key in order, and [RetryAfter] waits for a busy receiver.
// docs/workflows.md has the rules, and says what happens to a run that keeps failing.
package flow
