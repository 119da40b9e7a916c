// Package cachetest tests package cache with a simulated network and a model checker.
//
// [Fabric] carries streams and datagrams between hosts. Inside a [testing/synctest] bubble its latencies,
// deadlines and faults take no real time. Its faults are cuts (both ways or one way), stalled hosts, killed
// processes, lost power, resets, flipped bits, and lost, doubled and reordered datagrams.
//
// [Lab] runs caches on a fabric, plays the election, and keeps every record that any master wrote.
// [Lab.Check] compares the entries of each copy with those that result from the records up to the copy's
// position. [Lab.Calm] ends all faults and waits until every copy is complete.
//
// TestModel runs random schedules: -schedules says how many, and -seed is the first seed. A seed determines
// what happens and when. It does not determine which of several ready goroutines runs first, so a rare
// failure may need several runs of its seed.
//
// Its clusters have no quorum. It checks that a diverged write is never applied over a client's write or removal.
//
// TestModel/full plays histories on caches that are full by bytes. It checks that a copy keeps every entry when its
// file is reopened with unchanged settings, or when it is promoted while it is in sync.
//
// TestModel/pair plays two instances without a quorum through splits and staggered starts, with a full cache and a
// wrapped log. It checks each acknowledged write and each done id, and fails on a false alarm as on a missing one.
//
// TestCommitModel runs a fifth as many schedules on caches that commit by a quorum, with disks that lose what was
// not synced. It checks that every later master has what a master has acknowledged or shown to a reader.
//
// The lab cannot stop the timers of a process. The goroutines of a stalled host continue to run, but they
// cannot send or receive.
package cachetest
