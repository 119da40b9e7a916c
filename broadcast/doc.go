// Package broadcast sends heartbeats to the multicast group, and by unicast to configured peers that multicast does not
// reach. Most programs need only package ha, flow or profiler, and do not import this one.
//
// Start with [github.com/interlok-ha/interlok-ha/listen.Open] and [New], then [Service.Send]. A Service has no timer:
// the caller decides what to send and when. If peers are given by host name, [Service.Run] keeps their addresses up to
// date.
//
// A packet counts as sent once the kernel has accepted it, even if nobody receives it. Delivery shows only in
// the peers' heartbeats, which list the instances that they receive packets from.
package broadcast
