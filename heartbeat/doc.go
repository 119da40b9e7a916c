// Package heartbeat has the packet of the protocol: its fields, its bytes, and its signature. Most programs need only
// package ha, flow or profiler, and do not import this one.
//
// Every instance sends heartbeats at a fixed interval, the delay. All other messages of the election, such as a claim,
// a vote or a resignation, are the same packet with another [Kind], because each packet carries the whole state of its
// sender. So if a packet is lost or arrives too late, the next one has its contents too.
//
// Start with [Packet], [NewCodec], [Codec.Seal] and [Codec.Open].
//
// The bytes (PROTOCOL.md §1), big endian, offsets from the start of the datagram:
//
//	  0   4  magic "ILHA"
//	  4   1  version, 1
//	  5   1  key id; 0 = not signed
//	  6   2  length of the datagram, tag included
//	  8   8  cluster tag
//	 16   1  kind
//	 17   1  state of the sender
//	 18   2  flags
//	 20  16  node id: SHA-256(cluster, 0, id of the state directory), first 16 bytes
//	 36  16  instance: 128 random bits per start of the process
//	 52   8  sequence number, grows with each packet of the instance
//	 60   8  epoch of the sender's term or claim, 0 for a slave
//	 68   8  asks: the epoch for which the sender requests votes, 0 = none
//	 76   8  greatest epoch under which the sender knows of a master
//	 84  32  master seen: instance 16, epoch 8, sequence number 8
//	116  32  promise:     holder of the sender's vote 16, or 0; greatest epoch granted 8; sequence number answered 8
//	148  56  resigned:    instance 16, epoch 8, successor 16 (0 = anyone), log epoch 8, log n 8
//	204  48  obituary on which a claim rests: instance 16, secret 32
//	252  16  log position: epoch 8, n 8
//	268  10  order of a claim, as of its start: position 2, n 8
//	278   4  delay, ms
//	282   2  retries
//	284   1  votes of the sender
//	285   1  quorum, 0 = none
//	286   2  position, 0 = allot one
//	288   4  maintenance: version
//	292   4  maintenance: ms left
//	296  18  address of the cache: IP 16 (IPv4 mapped), port 2 (0 = none)
//	314  32  obituary hash: SHA-256("obit", instance, secret)
//	346   1  length of the name, 1 to 63
//	347   n  name, UTF-8
//	      1  number of heard entries, 0 to 40
//	     12  each: first 8 bytes of the instance, low 4 bytes of its sequence number
//	      1  traits; missing if there are none
//	      3  with trait 4: mark of the sender 2, votes that it is to have 1
//	     14  with trait 4: the voters: epoch 8, number 4, quorum 1, how many 1 (15 at most)
//	      7  each: first bytes of the node id 4, mark 2, votes 1
//	      2  with trait 6: the reasons for which the sender cannot do the work
//	      1  with trait 5: why the resigned term ended
//	      …  with trait 7: sections, see section.go
//	     16  tag, only if the key id is not 0:
//	         HMAC-SHA256 over all bytes before it, first 16 bytes
//
// A datagram is at most [MaxSize] bytes, so it is never fragmented.
//
// The package keeps no state. The receiver of a packet has to find out whether the packet is a replay, and
// whether its sender receives the receiver's own packets.
package heartbeat
