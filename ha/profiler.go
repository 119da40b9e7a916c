package ha

import "github.com/interlok-ha/interlok-ha/profiler"

// Profiler returns the profiler that [Config.Work] gets too. Every instance has it, so a program can create its
// workflows and HTTP handlers right after [Join]. Only the master can deliver messages: do that in a handler of
// [Cluster.OnMaster], in [Cluster.Do] or in Config.Work, because a handover waits for these. Call the
// Consume of franz or natshook in Config.Work, so that it ends with the term. On a slave it returns an error.
//
// From the first call on, an eighth of the maps' memory is reserved for messages, as it is with Config.Work.
func (c *Cluster) Profiler() *profiler.Profiler {
	c.data.ReserveForMessages()
	return c.node.Profiler()
}
