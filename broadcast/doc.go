// Package broadcast sends heartbeats to the multicast group, and by unicast to configured peers that multicast does not
// reach.
//
// In the design of Interlok's failover, [Service] is the BroadcastService. An instance uses it to announce its state,
// and a slave to claim mastership when the master has fallen silent. Every instance contains one, with the settings
// failover.group and failover.port. The program [examples/parts] wires all parts of the design by hand.
//
// This sends one heartbeat, without the checks of errors:
//
//	conn, err := listen.Open(netip.MustParseAddrPort("230.0.0.1:2710"), "")
//	codec, err := heartbeat.NewCodec("orders", 0)
//	sender, err := broadcast.New(broadcast.Config{Conn: conn, Codec: codec})
//	err = sender.Send(&heartbeat.Packet{
//		Kind: heartbeat.KindHeartbeat, State: heartbeat.StateSlave,
//		Name: "a", Instance: id, Seq: 1,
//		Delay: time.Second, Retries: 3,
//	})
//
// A Service has no timer: the caller decides what to send and when. Normally that is the election, which gets the
// Service as the Sender of its failover.Config. If peers are given by host name, [Service.Run] keeps their addresses up
// to date.
//
// A packet counts as sent once the kernel has accepted it, even if nobody receives it. Delivery shows only in
// the peers' heartbeats, which list the instances that they receive packets from.
//
// [examples/parts]: https://github.com/interlok-ha/interlok-ha/tree/main/examples/parts
package broadcast
