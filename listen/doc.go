// Package listen receives heartbeats and passes on the valid ones.
//
// In the design of Interlok's failover, [Service] is the ListenService. It passes the heartbeats to the election, which
// replaces a master that stays silent for failover.delay × failover.retries. Every instance contains one. The program
// [examples/mirrored] shows all parts of the design at work.
//
// To use the package alone, start with [Open] and [New], then [Service.Run] and [Service.Packets].
//
// A packet is dropped if it is malformed, belongs to another cluster, has a bad signature, comes from this instance, or
// is not newer than its sender's last packet. [Service.Stats] counts the dropped packets for each of the [Causes].
//
// A valid packet does not prove that its sender is alive. Without a key, anyone can forge packets. With a
// key, the first packets from a sender can still be replays. The election therefore checks that the Heard
// field of a received packet acknowledges this instance's own packets.
//
// The multicast and unicast sockets share one sequence check. If packets arrive out of order, the older one
// is dropped. Each packet carries its sender's whole state, and the election repeats the few that say more.
//
// [examples/mirrored]: https://github.com/interlok-ha/interlok-ha/tree/main/examples/mirrored
package listen
