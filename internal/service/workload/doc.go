// Package workload runs the user's COMMAND, and only while this instance may work.
//
// Start with [Prepare]. The node (this process) does not run COMMAND itself, but starts a keeper: a small
// helper process of the same binary, whose whole code is keeperMain. Over a socket the node sends the
// keeper the time until which COMMAND may work ([Process.Feed]). The keeper kills COMMAND and all its
// descendants when that time passes, when the socket closes because the node died, when the node orders
// it, and when COMMAND's own process has ended. No descendant can escape, even if it starts a session
// of its own, forks twice or ignores SIGTERM.
//
//	node ── frames: until, stop, kill ──▶ keeper ── fork ──▶ COMMAND ──▶ …
//	     ◀── echo, started, ended ──────         ◀─ orphans ───────────┘
//
// [Prepare] starts a keeper before this instance is master, so that COMMAND starts faster later. With
// [Config.Standby] the keeper also starts COMMAND at once, but COMMAND must not work yet. Until
// [Process.Begin] is called, no time limit applies to COMMAND.
//
// The keeper is a child subreaper: a process that loses its parent becomes the keeper's child. So when
// wait(2) reports that the keeper has no child, the whole tree is dead. When the keeper itself is
// killed, COMMAND's own process dies by its parent-death signal and the node, if it called
// [BecomeSubreaper], kills the rest.
//
// # The obituary
//
// The obituary is a message by which the keeper tells the other instances that the node has died. With
// [Config.Obituary] the keeper has a copy of the node's listening socket, a pidfd of the node, and a
// secret whose hash the node's peers know. The keeper waits until no descendant is left and the node's
// process has ended. A closed socket is not enough, because the node may live on without it. Then the
// keeper accepts connections in the node's place, and sends these bytes, big endian, on each. The last
// field is left out without a [Note].
//
//	0        4          20       52    60     76
//	| "ILHO" | instance | secret | age | note |
//
// After these bytes the keeper closes its side of the connection for writing. The age is the time in
// nanoseconds since the keeper noticed the end of the node's process. A peer that receives the secret
// knows at once that the node and its work are dead. Without the secret it would have to wait until the
// node has been silent for long enough. The keeper ends [Obituary.Linger] after it began to accept
// connections, a second after its last answer, when a process writes to one of [Config.HoldFiles], or a
// second after a signal asked it to end.
//
// While the node lives, even if it is frozen, the keeper accepts no connection. It accepts none either
// if the node never called [Process.Feed]. If the keeper was killed before the node or together with it,
// the kernel refuses connections, which proves nothing about COMMAND's descendants.
//
// A node that runs no COMMAND can have a keeper for its obituary too. [StartBare] starts it, and it
// sleeps until the node dies.
//
// [Supervisor] decides what follows an exit (restart, resign, leave), and [Health] runs the health
// command.
//
// # Frames
//
// Node and keeper send each other frames of 32 bytes, big endian. The socket accepts 32 bytes whole or
// not at all, so a writer never blocks and a reader never sees half a frame. With an obituary, the node
// sends its instance id and the secret before its first frame.
//
//	0         8         16     17         24        32
//	| instance | epoch   | kind | seq      | value   |
//
//	instance  the first 8 bytes of the instance id; frames with another id are dropped
//	epoch     of the term; a frame with a smaller epoch than the current is dropped
//	kind      to the keeper:   0 feed     value = until
//	                           1 stop     value = when the grace period ends
//	                           2 kill
//	                           3 signal   value = for COMMAND's own process
//	          from the keeper: 0 echo of a feed, unchanged
//	                           16 started value = process id
//	                           17 failed  value = errno of the start
//	                           18 ended   value = timed out << 63 | cause << 32 | wait status
//	                           19 left    seq   = process id of a descendant that outlived COMMAND;
//	                                      epoch and value = its name
//	seq       counts the node's frames
//
// Times in frames are absolute, in nanoseconds of CLOCK_BOOTTIME. Durations would not be safe: if the
// host sleeps or the keeper is frozen, the keeper reads a frame late, and COMMAND would run too long.
//
// # What is not promised
//
// If node and keeper are both killed, only COMMAND's own process dies, and its descendants live on. If
// both or the whole machine are frozen, COMMAND may run for a moment afterwards, until the keeper runs
// again and kills it. In these cases only the fencing token protects the data, or a cgroup that is
// killed as a whole.
//
// If COMMAND asks another program to start a process (docker run, systemctl, ssh, at), this process is
// no descendant of COMMAND. A process in uninterruptible sleep dies only when the kernel wakes it.
// COMMAND cannot gain privileges by set-user-id programs, because such a program would lose its
// parent-death signal.
//
// The obituary covers the node's process and COMMAND's descendants. Other processes that the node
// started, such as a health command, were never allowed to work, so the keeper does not wait for them.
// Whoever may read the memory of node or keeper can read the secret.
//
// All of this works on Linux 5.10 or later. On other systems the package compiles, but [Prepare] and
// [NewHealth] return ErrUnsupported.
package workload
