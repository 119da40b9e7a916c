//go:build linux

// Package main measures how long it takes until another instance acts as
// master once the one that did is killed, stopped, frozen, cut off, or lost
// with its host; and for how long two acted at once. Beside interlok-ha stand
// keepalived, Redis Sentinel, hashicorp/raft and etcd's election.
//
// Start with `make bench-failover`, as root, or
//
//	go run . -out ../../../docs/results
//
// Everything runs in network namespaces that it makes itself, three nodes on a
// bridge for each trial, one trial at a time.
// A tool that is not installed is not measured, and the report says so.
//
// -only measures only some contenders; the result files keep the earlier runs of the others. -release also measures
// another build of interlok-ha, alternating with this build.
//
// All are measured alike. Whoever believes to be master writes the time
// (CLOCK_BOOTTIME) every 5 ms; a take-over lasts from just before the fault to
// the first line of another node. So what a master starts in order to act
// counts as well: a process, for interlok-ha.
//
// It then counts the needless restarts after short pauses, beside keepalived,
// and the effects that such pauses repeat. -part pauses does only that, in about
// six minutes, and -part repeats only prints the repeated effects.
package main
