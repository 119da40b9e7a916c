// Package profiler lets a program go on with its messages on another machine if this one fails, and reports how long
// their steps take. It needs nothing but the standard library.
//
// Start with [Connect], [Step.Deliver] and [Effect], and run the program with `interlok-ha run -- PROGRAM`:
//
//	p, err := profiler.Connect(ctx)
//	err = p.Workflow("orders").Deliver(ctx, id, func(ctx context.Context) error { // nil: committed as done
//		receipt, err := profiler.Effect(ctx, "charge", "", charge) // once done, skipped on every master
//		…
//	})
//
// [Step.Resume] finishes the messages that no source delivers again. A program with package node or ha is its own
// instance, and gets a running profiler from Master.Profiler instead.
//
// # Hooks that only report
//
// The other hooks report which message is being processed, which step it has reached, and how that step ended. They
// skip nothing, so the program itself finishes what [Inherited] returns. Plugins receive these events in batches, and
// the plugin called failover copies them to the other machines. For a [Config] of your own, use [Open], [New] and
// [Profiler.Run] in place of Connect.
//
// Create each step once, with
// [Profiler.Workflow], [Profiler.Service] or [Profiler.Producer]. Then call the step
// in the code that processes messages. These calls are the hooks. There are three
// kinds, which all report the same events:
//
//	handle = profiler.Wrap(step, handle)          // a function of a message
//	err := step.Do(ctx, id, func(ctx) error {…})  // a piece of code
//	ctx, span := step.Begin(ctx, id)              // the rest of a function
//	defer span.End(&err)
//
// A message is in flight while its workflow runs. The other steps find the
// message in the context, or by its id where no context is passed on. A producer or
// service whose argument has an id of its own, such as the parcel of an order, counts
// for the workflow in the context too, unless that id names another open message. A
// step that ends later than the workflow is ignored.
//
// # Events
//
// An [Event] is the start of a step or its end. A short step has only one event, for
// its end: this happens if the plugins have not received the start yet, and no other
// step of the message has begun since. The events of one message arrive in their
// order, but events of different messages may not. Steps of one message that run at
// the same time are numbered in the order of their starts.
//
// # Fence
//
// A step made with [Fence] runs only after every [Fencer] among the plugins has
// agreed. The failover plugin agrees when the cache has committed that the
// step started. So before a fenced producer publishes anything, any successor of this
// master knows that the step has started. This costs a round trip to the slaves for
// each run of the step. Its context lasts as long as this instance is sure to be master;
// see [Lease]. A successor does not learn how the step ended. Messages are
// therefore processed at least once, and exactly once if the producers are fenced and
// the receiving system accepts each id or token only once.
//
// # Under interlok-ha run
//
// A workflow waits for the local instance at its start and at its end, so the program
// may exit as soon as the workflow has returned. In warm standby, workflows and fenced
// steps wait until the instance is master.
//
// The instance lists a fenced step of any kind as a producer. Runs of one step that
// overlap within a message count as one, which has completed only if all have. An id
// must be UTF-8 of at most 1 KiB. Any other message is not reported, and [Fence] and
// [Once] refuse it.
//
// # What goes wrong
//
// On a master, hooks never make a workflow fail, unless [Fence] or [Once] refuses it.
//
//   - A step that panics is reported as Panicked, with the panic's text. The panic
//     waits until the plugins have processed this event, 100 ms at most, and goes
//     on with the same value. If nobody recovers it, the trace says "[recovered,
//     repanicked]" and still shows where it came from.
//   - A step that calls runtime.Goexit is reported as Exited, and not as
//     Completed. [Span.End] cannot detect this for some short steps.
//   - A plugin that panics or calls runtime.Goexit is counted and logged. It loses
//     the batch, and receives the next one.
//   - A plugin that blocks delays nobody, except with [Block]: then the hooks wait
//     for it, for Config.Patience at most. After that time it counts as stuck, and while
//     its queue is full its events are dropped. If it never returns, Run leaves its
//     goroutine behind and returns an error.
//   - A Fencer that blocks makes the step wait, as long as the step's context
//     lives. A Fencer that panics has not agreed.
//   - A payload longer than Config.MaxPayload is counted and not kept, not even in part.
//     Its event is reported without it.
//   - A workflow with an empty id gets a new one, "unnamed-…". Dedupe cannot
//     recognise such a message. Any other step with an empty id is reported as
//     outside of any workflow, and is refused if it is fenced.
//   - If a workflow begins with an id that is in flight already, both workflows
//     belong to one message, which ends with the last of them. The later workflow
//     counts as another attempt.
//   - The message of a workflow that never ends stays in flight. While
//     Config.Open messages (100,000 by default) are in flight, a new one is not
//     reported: its steps run without reports, but fenced ones are refused.
//   - A step of a message that has ended runs, but is not reported. If it is
//     fenced, it is refused.
//   - With [Drop], a full buffer loses events. If the start of a step is lost, its
//     end may be lost too. If the start of a message is lost, only its end is
//     reported, and only if there is room by then. A start that was reported is
//     always followed by its end.
//   - A plugin whose queue is full loses all events but the ends of workflows, and
//     those as well when the queue has grown to twice its limit. A [Loser] receives
//     the number of lost events. A Fencer loses no start or end of a workflow:
//     while its queue is full, new messages are not reported.
//
// # Cost
//
// A step, start and end, costs about two readings of the clock and two short
// locks, and allocates nothing. Each workflow allocates its message. An error's
// text, a fenced step and [Nest] need allocations too. A nil [Profiler] makes
// nil steps, which cost little more than a call. The reports to an instance in another
// process cost more: two round trips on a Unix socket for each message.
//
// # Not promised
//
// Without a fence, the events of the last few milliseconds before a crash are
// lost. An event says that a function returned, and not that its result is
// durable.
package profiler
