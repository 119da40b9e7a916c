// Package clustertest simulates whole clusters. It runs the real managers, caches, package replica, ledgers and engines
// of workflows together, on the network of package cachetest and in the simulated time of [testing/synctest].
//
// A seed draws a pair without a quorum or a cluster of three, and then a series of faults. Callers send and repeat
// orders throughout. An order is a put, a message, or a run with a signal, a cancel, an undo, a child or an order key.
//
// The outcome is judged at the receiver of the effects. No effect may run again once a master has relied on its
// result, and nothing may be lost that a caller has had acknowledged. Without a quorum, two machines can work on one
// order before they know of each other. Such an order is contested, and a repeat or a loss then has to be named to the
// operator instead. No loss may be reported unless an order is contested.
//
//	go test ./instance/internal/clustertest -run TestClusters -seed 1 -clusters 100
//
// A seed determines the cluster, the faults and the orders. It does not determine which of several ready goroutines
// runs first, so a rare failure may need several runs of its seed.
//
// A pause stops the election, the sockets and the effects of a process, but not the timers of its cache. A kill keeps
// all that the process has written to its files, so power cuts are left to package cachetest.
package clustertest
