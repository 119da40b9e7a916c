package broadcast_test

import (
	"crypto/rand"
	"fmt"
	"log"
	"net/netip"
	"time"

	"github.com/interlok-ha/interlok-ha/broadcast"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/listen"
)

// An instance sends three heartbeats. They stay on this machine; to reach others, pass "" in place of "lo". The example
// of package listen receives one.
func Example() {
	conn, err := listen.Open(netip.MustParseAddrPort("239.255.27.40:27140"), "lo")
	if err != nil {
		log.Panic(err)
	}
	defer conn.Close()
	codec, err := heartbeat.NewCodec("example", 0) // with a key as a further argument, it signs the packets
	if err != nil {
		log.Panic(err)
	}
	sender, err := broadcast.New(broadcast.Config{Conn: conn, Codec: codec})
	if err != nil {
		log.Panic(err)
	}

	p := heartbeat.Packet{
		Kind:    heartbeat.KindHeartbeat,
		State:   heartbeat.StateListening,
		Name:    "a",
		Delay:   10 * time.Millisecond,
		Retries: 3,
	}
	_, _ = rand.Read(p.Instance[:]) // it never fails
	tick := time.Tick(p.Delay)
	for range 3 {
		<-tick
		p.Seq++ // a receiver drops a packet that is not newer than the last
		if err := sender.Send(&p); err != nil {
			log.Panic(err)
		}
	}
	fmt.Printf("%+v\n", sender.Stats()[broadcast.Multicast])
	// Output: {Path:multicast Sent:3 Errors:0}
}
