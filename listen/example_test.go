package listen_test

import (
	"context"
	"fmt"
	"log"
	"net/netip"
	"time"

	"github.com/interlok-ha/interlok-ha/broadcast"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/listen"
)

var group = netip.MustParseAddrPort("239.255.27.39:27139")

// Instance a receives a heartbeat of instance b. Both are on this machine; between machines, pass "" in place of "lo".
func Example() {
	conn := must(listen.Open(group, "lo"))
	defer conn.Close()
	listener := must(listen.New(listen.Config{
		Conn:  conn,
		Codec: must(heartbeat.NewCodec("example", 0)),
		Self:  heartbeat.InstanceID{'a'}, // a real instance draws its id from crypto/rand
	}))
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	ended := make(chan error)
	go func() { ended <- listener.Run(ctx) }()

	sendAsB()

	select {
	case r := <-listener.Packets():
		fmt.Println(r.Packet.Name, "is", r.Packet.State, "at", r.From.Addr())
		stop()
		fmt.Println("stopped:", <-ended)
	case err := <-ended:
		fmt.Println("no heartbeat:", err)
	}
	// Output:
	// b is slave at 127.0.0.1
	// stopped: <nil>
}

func sendAsB() {
	conn := must(listen.Open(group, "lo"))
	defer conn.Close()
	sender := must(broadcast.New(broadcast.Config{Conn: conn, Codec: must(heartbeat.NewCodec("example", 0))}))
	err := sender.Send(&heartbeat.Packet{
		Kind:     heartbeat.KindHeartbeat,
		State:    heartbeat.StateSlave,
		Name:     "b",
		Instance: heartbeat.InstanceID{'b'},
		Seq:      1,
		Delay:    time.Second,
		Retries:  3,
	})
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}
