package profiler

// Fence makes a step wait, each time before it runs, until every [Fencer] among the plugins has agreed. A new program
// uses [Effect] instead, which also stores the result, and skips what has completed.
//
// The failover plugin agrees when the cache has committed the start of the step, which costs a round trip to the
// slaves. So any successor finds that the step has started, but may not find how it has ended. The receiver therefore
// has to accept each id or token only once. The step's context lasts as long as this instance is sure to be master; see
// [Lease]. Under `interlok-ha run`, the instance lists a fenced step of any kind as a producer.
func Fence() StepOption { return func(s *Step) { s.fenced = true } }

// Alone lets a step made with [Fence] run on a master that has no slave in sync, once its start is on that
// master's own disk. It matters only in a cluster without a quorum, where the fence is refused otherwise. The
// price is that a master which is elected while this machine is away does not know of the step.
//
// A new program uses [Effect] instead, which needs no such option.
func Alone() StepOption { return func(s *Step) { s.alone = true } }

// warnOfOnce logs that Once is ignored, once for each name. A program may create its steps anew for each message.
func (p *Profiler) warnOfOnce(s *Step) {
	if _, warned := p.warnedOfOnce.LoadOrStore(s.name, nil); warned {
		return
	}
	p.warn("profiler: Once has no effect on the step " + s.name + ", which is no workflow; " +
		"to skip a step that has succeeded, use profiler.Effect")
}

// Fenced reports whether the step was made with [Fence].
func (s *Step) Fenced() bool { return s != nil && s.fenced }

// Alone reports whether the step was made with [Alone].
func (s *Step) Alone() bool { return s != nil && s.alone }

// Once reports whether the step was made with [Once].
func (s *Step) Once() bool { return s != nil && s.once }
