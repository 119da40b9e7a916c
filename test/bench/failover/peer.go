//go:build linux

package main

import (
	"slices"
	"time"
)

// peer is one of those that are compared.
type peer interface {
	// missing says what is not installed, or "".
	missing() string
	// version is what is measured, for the table.
	version() string
	// start starts the nodes.
	start(c *cluster) error
	// ready reports whether all nodes know each other, where that can be asked.
	ready(c *cluster) bool
	// holders are the processes on a node that hold the role; the first is who
	// gets SIGTERM.
	holders(c *cluster, node int) []int
}

// beater is a peer that can be asked when a node's last heartbeat was.
type beater interface {
	beat(c *cluster, node int) (at time.Duration, ok bool)
}

// contender is a peer with settings.
type contender struct {
	name     string // with its settings
	slug     string
	settings string
	// interval is between two of its heartbeats: the fault comes at any moment
	// of it.
	interval time.Duration
	// published contenders have the settings with which a failure is noticed after about a second.
	published bool
	ours      bool
	how       string // what acts, and when it begins
	peer      peer
}

func contenders() []contender {
	list := []contender{
		{name: "interlok-ha", slug: "interlok-ha-1s-5", interval: time.Second, ours: true,
			settings: "1 s × 5, the defaults",
			peer:     interlok{delay: time.Second, retries: 5}},
		{name: "interlok-ha", slug: "interlok-ha-1s-3", interval: time.Second, ours: true, settings: "1 s × 3",
			peer: interlok{delay: time.Second, retries: 3}},
		{name: "interlok-ha", slug: "interlok-ha-100ms-5", interval: 100 * time.Millisecond, ours: true,
			settings: "0.1 s × 5",
			peer:     interlok{delay: 100 * time.Millisecond, retries: 5}},
		{name: "interlok-ha", slug: "interlok-ha-init", interval: 200 * time.Millisecond, ours: true,
			settings: "0.2 s × 5, init --lease 1s",
			peer:     interlok{delay: 200 * time.Millisecond, retries: 5, asInit: true}},
		{name: "interlok-ha as a library", slug: "library-1s-5", interval: time.Second, ours: true,
			settings: "1 s × 5, the defaults",
			peer:     interlok{delay: time.Second, retries: 5, library: true}},
		{name: "interlok-ha as a library", slug: "library-1s-3", interval: time.Second, ours: true, settings: "1 s × 3",
			peer: interlok{delay: time.Second, retries: 3, library: true}},
		{name: "interlok-ha as a library", slug: "library-100ms-5", interval: 100 * time.Millisecond,
			ours: true, settings: "0.1 s × 5",
			peer: interlok{delay: 100 * time.Millisecond, retries: 5, library: true}},
		keepalived{advert: time.Second, misses: 5, tuned: true}.contender(),
		keepalived{advert: time.Second, misses: 3}.contender(),
		keepalived{advert: time.Second, misses: 3, tuned: true}.contender(),
		keepalived{advert: 100 * time.Millisecond, misses: 5, tuned: true}.contender(),
		keepalived{advert: 200 * time.Millisecond, misses: 5}.contender(),
		keepalived{advert: 200 * time.Millisecond, misses: 5, tuned: true}.contender(),
		{name: "hashicorp/raft", slug: "raft-1s", interval: 100 * time.Millisecond,
			settings: "heartbeat timeout 1 s, the default",
			peer:     raftPeer{timeout: time.Second}},
		{name: "hashicorp/raft", slug: "raft-500ms", interval: 50 * time.Millisecond,
			settings: "heartbeat timeout 0.5 s",
			peer:     raftPeer{timeout: 500 * time.Millisecond}},
		{name: "hashicorp/raft", slug: "raft-300ms", interval: 30 * time.Millisecond,
			settings: "heartbeat timeout 0.3 s",
			peer:     raftPeer{timeout: 300 * time.Millisecond}},
		{name: "Redis Sentinel", slug: "redis-1s", interval: time.Second, settings: "down after 1 s",
			peer: redis{downAfter: time.Second}},
		{name: "Redis Sentinel", slug: "redis-guarded", interval: time.Second, settings: "1 s, writes need a replica",
			peer: redis{downAfter: time.Second, guarded: true}},
		{name: "etcd election", slug: "etcd-1s", interval: 500 * time.Millisecond, settings: "TTL 1 s",
			peer: etcd{ttl: time.Second}},
	}
	published := []string{
		"interlok-ha-init", "keepalived-usual-200ms-5", "keepalived-tuned-200ms-5",
		"raft-500ms", "redis-1s", "redis-guarded", "etcd-1s",
	}
	for i := range list {
		list[i].how = hows[list[i].name]
		list[i].published = slices.Contains(published, list[i].slug)
	}
	return list
}

// releaseSlug identifies the other build of interlok-ha, which the flag -release adds to the comparison.
const releaseSlug = "release-init"

// releaseContender returns the contender for another build of interlok-ha, with the settings that init writes. Its
// results are printed, but not written to the result files.
func releaseContender(program string) contender {
	lease := interlok{delay: 200 * time.Millisecond, retries: 5, asInit: true, program: program}
	return contender{
		name:     "the release",
		slug:     releaseSlug,
		settings: "0.2 s × 5, init --lease 1s",
		interval: lease.delay,
		ours:     true,
		peer:     lease,
	}
}

// hows say what acts for whom.
var hows = map[string]string{
	"interlok-ha": "the command of `interlok-ha run`, so its times include the start of a process.",
	"interlok-ha as a library": "a Go function, as with raft and etcd; nothing has to be started. " +
		"One that was frozen acts until it is scheduled and told; only the token stops that.",
	"keepalived": "a running process that reads the notify FIFO; nothing has " +
		"to be started, and nothing ends it when keepalived is frozen. " +
		"It speaks VRRPv3. The usual priorities are 101, 100 and 90, and the tuned ones 254, 253 and 240. " +
		"The first node preempts another that has won the start, and the fault waits until that has settled.",
	"Redis Sentinel": "a client on each node, while its server takes writes. " +
		"It does not ask Sentinel, so the time with two masters is how long the old server accepts writes. " +
		"A client that follows Sentinel's announcements leaves that server earlier. " +
		"There are three servers without persistence, and three Sentinels with a quorum of 2. " +
		"The default is down after 30 s. One row sets `min-replicas-to-write` and `min-replicas-max-lag` to 1.",
	"etcd election": "a program, from when Campaign returns until its session is done. " +
		"It uses the member on its own node; crash, stop and freeze hit the program, not the member. " +
		"Each session has its own stream of renewals. The client checks for an expired session once a second, " +
		"so two can act in a partition. A transaction on the election's key would protect writes to etcd. " +
		"The members' election timeout is halved to 0.5 s, which allows this TTL. The default TTL is 60 s.",
	"hashicorp/raft": "a program, while LeaderCh says true. Its log is in memory, and it hands the leadership over " +
		"when it is stopped. It notices a failure after one to three timeouts, so the timeout is half the default.",
}
