// Package position implements protocol version 3.3, which this program shares with the Java implementation (PROTOCOL.md
// §11).
//
// The slaves stand in a line: when the master falls silent, the first of them becomes master, and the others move up.
// Like election.Machine, it is a pure state machine, with the same methods, inputs and outputs. It has no clock,
// goroutine, socket, log or randomness of its own.
//
// Start with [Config], [New] and [Machine.Step].
//
// A cluster can mix instances of this program with Java instances, so this package uses only the pings that
// Java instances understand. The two programs differ in how a master steps down. A master of this program
// stops its work before another instance may take over, and then becomes a slave. A Java master ends its
// process instead.
//
// machine.go has Machine.Step. line.go has the positions in the line. slave.go and master.go have the two
// roles of an instance. peers.go has what an instance learns from the pings of the others. rules.go lists the
// rules that the simulator can switch off.
//
// A ping has no epoch and no signature. So a database cannot distinguish an old master from a new one, and
// anybody can forge pings. There is no quorum either, so each side of a network partition has a master.
package position
