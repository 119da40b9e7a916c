// Package instance runs one instance of interlok-ha. It wires together the sockets, the election, the
// replicated cache, the hooks, the workload and the API.
//
// A new Go program should start with package [github.com/interlok-ha/interlok-ha/ha], and needs from here only
// [Master], which ha.Config.Work receives. A program that runs an instance itself fills a [Config], and calls [Run]
// with a function that receives the Master. If it also needs [Node.Status] or [Node.Cache], it calls [Open] and
// [Node.Run] instead. The rest is what the command interlok-ha and the packages ha and node are built on.
//
// Package node has the same API with all database drivers for failover.witness; this one imports none.
//
// The logic is in other packages: election implements the protocol, config parses the settings, and mirror
// tracks the messages in flight. The parts of an instance, such as those that run the command and serve the API, are
// internal packages; ARCHITECTURE.md lists them.
package instance
