//go:build linux

package main

import (
	"syscall"
	"time"
)

// fault is what happens to the node that acts.
type fault struct {
	name string
	what string
	// hold is for how long the fault lasts after the take-over.
	hold time.Duration
	// announced is true if the failing node can notify its peers of the fault. The takeover then takes only
	// milliseconds. Such short times vary so much that a stable median needs more runs.
	announced bool
	do        func(c *cluster, p peer, node int) error
	// undo brings the old master back after that; nil for one that is gone.
	undo func(c *cluster, p peer, node int) error
}

// tell sends a signal to processes that may have ended.
func tell(pids []int, sig syscall.Signal) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, sig)
	}
}

// announcedHold is how long a cluster is watched for a second master after a fault that the peers learn of at
// once, such as a killed process.
const announcedHold = 3 * lately

var faults = []fault{
	{
		name: "crash", hold: announcedHold, announced: true,
		what: "`kill -9` of the main process; our keeper and keepalived's child survive it",
		do: func(c *cluster, p peer, node int) error {
			tell(p.holders(c, node)[:1], syscall.SIGKILL)
			return nil
		},
	},
	{
		name: "clean stop", what: "SIGTERM to it", hold: announcedHold, announced: true,
		do: func(c *cluster, p peer, node int) error {
			tell(p.holders(c, node)[:1], syscall.SIGTERM)
			return nil
		},
	},
	{
		name: "freeze", hold: 2 * time.Second,
		what: "SIGSTOP of what sends the heartbeats, but not of our keeper; SIGCONT 2 s after the take-over",
		do: func(c *cluster, p peer, node int) error {
			tell(p.holders(c, node), syscall.SIGSTOP)
			return nil
		},
		undo: func(c *cluster, p peer, node int) error {
			tell(p.holders(c, node), syscall.SIGCONT)
			return nil
		},
	},
	{
		name: "partition", what: "nothing gets through to or from its node; healed 2 s after the take-over", hold: 2 * time.Second,
		do:   func(c *cluster, _ peer, node int) error { return c.net.cut(node) },
		undo: func(c *cluster, _ peer, node int) error { return c.net.heal(node) },
	},
	{
		name: "host death", what: "its node is cut off, then everything on it killed", hold: time.Second,
		do: func(c *cluster, _ peer, node int) error {
			err := c.net.cut(node)
			kill(c.net.space[node])
			return err
		},
	},
}
