// Package failover runs the election of one instance.
//
// In the design of Interlok's failover, [Manager] is the FailoverManager. It receives the heartbeats of the
// ListenService, has the BroadcastService send its own, and starts the work when its instance becomes master. Every
// instance contains one, with the settings failover.delay and failover.retries. The program [examples/parts] wires
// all parts of the design by hand.
//
// A [Manager] owns an election.Machine and runs it in one goroutine. It passes inputs to the machine, and then saves,
// sends and reports what the machine returns.
//
// Start with [New] and [Manager.Run]. The caller implements [Work], which starts and stops what may run only
// on the master. A [Store] saves the state that must survive a crash; [OpenStore] opens one in a directory.
//
// The package opens no sockets and starts no processes; the caller passes them in a [Config]. All
// decisions of the protocol are made by the machine.
//
// [examples/parts]: https://github.com/interlok-ha/interlok-ha/tree/main/examples/parts
package failover
