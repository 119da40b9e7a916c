// Package broadcast sends heartbeats to the multicast group, and by unicast to configured peers that multicast does not
// reach.
//
// In the design of Interlok's failover, [Service] is the BroadcastService. An instance uses it to announce its state,
// and a slave to claim mastership when the master has fallen silent. Every instance contains one, with the settings
// failover.group and failover.port. The program [examples/mirrored] shows all parts of the design at work.
//
// To use the package alone, start with [github.com/interlok-ha/interlok-ha/listen.Open] and [New], then [Service.Send].
// A Service has no timer: the caller decides what to send and when. If peers are given by host name, [Service.Run]
// keeps their addresses up to date.
//
// A packet counts as sent once the kernel has accepted it, even if nobody receives it. Delivery shows only in
// the peers' heartbeats, which list the instances that they receive packets from.
//
// [examples/mirrored]: https://github.com/interlok-ha/interlok-ha/tree/main/examples/mirrored
package broadcast
