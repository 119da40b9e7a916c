// Package demo implements `interlok-ha demo`.
//
// The demo runs a cluster on one machine, and shows what happens to the messages in flight when the master is killed,
// frozen, cut off or asked to hand over. Each of these experiments is called an act.
//
// Start with [Run]. It runs the order source and the sink of examples/orders (world.go), starts three
// instances as child processes (instance.go), plays the acts (acts.go) and counts the results (report.go,
// handover.go). Each child is the same binary, running [NodeMain]: an ordinary instance of package node. The
// master runs the order processor of examples/orders, and a workflow that outlives the first master
// (workflow.go).
//
// Only the network split is simulated, because a real one needs root: the instances drop each
// other's heartbeats on command. Everything runs on one machine with one clock, so the demo
// proves nothing about a real network.
//
// The files proc_*.go contain the code that depends on the operating system. Only Linux has a keeper, the
// helper process that reports an instance's crash at once. Elsewhere the peers notice a crash by the missing
// heartbeats. Windows cannot freeze a process, so that act is skipped there.
package demo
