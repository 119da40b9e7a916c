// Package listen receives heartbeats and passes on the valid ones.
//
// In the design of Interlok's failover, [Service] is the ListenService. It passes the heartbeats to the election, which
// replaces a master that stays silent for failover.delay × failover.retries. Every instance contains one. The program
// [examples/parts] wires all parts of the design by hand.
//
// This prints the heartbeats of the cluster "orders", without the checks of errors:
//
//	conn, err := listen.Open(netip.MustParseAddrPort("230.0.0.1:2710"), "")
//	codec, err := heartbeat.NewCodec("orders", 0)
//	listener, err := listen.New(listen.Config{Conn: conn, Codec: codec, Self: id})
//	go listener.Run(ctx)
//	for r := range listener.Packets() {
//		fmt.Println(r.Packet.Name, "is", r.Packet.State)
//	}
//
// Normally the election reads that channel, as the Packets of its failover.Config.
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
// [examples/parts]: https://github.com/interlok-ha/interlok-ha/tree/main/examples/parts
package listen
