package failovertest

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/listen"
)

// wire joins managers in memory. Packets travel as bytes; a full receiver
// loses them, as a socket does.
type wire struct {
	mu    sync.Mutex
	rng   *rand.Rand
	Loss  float64
	ends  map[netip.AddrPort]*end
	Codec codec
}

// codec is heartbeat.Codec, or ping33.Codec.
type codec interface {
	Seal(dst []byte, p *heartbeat.Packet) ([]byte, error)
	Open(b []byte, p *heartbeat.Packet) error
}

func newWire(t *testing.T, seed uint64) *wire {
	t.Helper()
	c, err := heartbeat.NewCodec("test", 0, heartbeat.Key{7})
	if err != nil {
		t.Fatal(err)
	}
	return &wire{rng: rand.New(rand.NewPCG(seed, 0)), ends: map[netip.AddrPort]*end{}, Codec: c}
}

// end is one instance's place on the wire: Sender and source of packets.
type end struct {
	w      *wire
	addr   netip.AddrPort
	in     chan listen.Received
	Broken bool // sends fail
	Cut    bool // sends and receipts vanish
}

func (w *wire) join(i int) *end {
	addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 2710)
	e := &end{w: w, addr: addr, in: make(chan listen.Received, 256)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ends[e.addr] = e
	return e
}

func (w *wire) leave(e *end) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.ends, e.addr)
}

// Set calls f, which may change the faults of the wire and its ends.
func (w *wire) Set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (e *end) Send(p *heartbeat.Packet) error {
	w := e.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.Broken {
		return errors.New("network is unreachable")
	}
	for _, to := range w.ends {
		if to != e {
			w.deliver(e, to, p)
		}
	}
	return nil
}

func (e *end) SendTo(p *heartbeat.Packet, a netip.AddrPort) error {
	w := e.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.Broken {
		return errors.New("network is unreachable")
	}
	if to := w.ends[a]; to != nil && to != e {
		w.deliver(e, to, p)
	}
	return nil
}

func (w *wire) deliver(from, to *end, p *heartbeat.Packet) {
	if from.Cut || to.Cut || w.rng.Float64() < w.Loss {
		return
	}
	b, err := w.Codec.Seal(nil, p)
	if err != nil {
		panic(err)
	}
	q := new(heartbeat.Packet)
	if err := w.Codec.Open(b, q); err != nil {
		panic(err)
	}
	select {
	case to.in <- listen.Received{Packet: q, From: from.addr, Multicast: true}:
	default:
	}
}

// BusySender is a sender that a test can hold up.
type BusySender struct {
	failover.Sender
	// OnSend is called in place of Send, with the sender that is wrapped.
	OnSend func(to failover.Sender, p *heartbeat.Packet) error
}

// Send calls OnSend.
func (s BusySender) Send(p *heartbeat.Packet) error { return s.OnSend(s.Sender, p) }
