// Package failover runs the election of one instance. Most programs need only package ha, flow or profiler, and do not
// import this one.
//
// A [Manager] owns an election.Machine and runs it in one goroutine. It passes inputs to the machine, and then saves,
// sends and reports what the machine returns.
//
// Start with [New] and [Manager.Run]. The caller implements [Work], which starts and stops what may run only
// on the master. A [Store] saves the state that must survive a crash; [OpenStore] opens one in a directory.
//
// The package opens no sockets and starts no processes; the caller passes them in a [Config]. All
// decisions of the protocol are made by the machine.
package failover
