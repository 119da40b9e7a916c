package life

import (
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// rule says what the switch does with frames from one port to another. Port 0 is any port.
type rule struct {
	from, to     int
	loss, double int           // percent of the frames
	jitter       time.Duration // longest delay; frames overtake each other
	multicast    bool          // the rule spares all frames but those to a group of IPv4
	burst        time.Duration // all frames are lost in the second half of each such period
}

// network is a switch. Each cable is a TAP device, which is eth0 on its host, so no frame can leave the test.
type network struct {
	mu    sync.Mutex // guards the fields below
	ports map[int]*os.File
	rules []*rule
}

// plug creates eth0 in the network namespace of the calling thread. Closing the file removes the card.
func (w *network) plug(port int) *os.File {
	fd := must(unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0))
	request := must(unix.NewIfreq("eth0"))
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	check(unix.IoctlIfreq(fd, unix.TUNSETIFF, request))
	cable := os.NewFile(uintptr(fd), "cable")
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ports[port] = cable
	go w.serve(port, must(cable.SyscallConn()))
	return cable
}

// serve forwards the frames of one cable until it is closed. If the switch cannot keep up, that counts as a stall of
// this machine, because the plan has not asked for it. The switch then drops its backlog, as a real one does. It would
// otherwise never catch up, because instances send more packets while the answers take longer than a lease.
func (w *network) serve(port int, cable syscall.RawConn) {
	buffer := make([]byte, 1<<16)
	_ = cable.Read(func(fd uintptr) (done bool) {
		for began := boottime.Now(); ; {
			n, err := unix.Read(int(fd), buffer)
			if err != nil {
				return err != unix.EAGAIN
			}
			if now := boottime.Now(); now-began > longStall {
				lastLongStall.Store(int64(now))
				continue
			}
			w.forward(port, slices.Clone(buffer[:n]))
		}
	})
}

// forward delivers a frame. The last byte of a card's hardware address is its port.
func (w *network) forward(from int, frame []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for to, cable := range w.ports {
		if unicast := frame[0]&1 == 0; to == from || unicast && int(frame[5]) != to {
			continue
		}
		deliver := func() { _, _ = cable.Write(frame) } // the host may be off
		copies, jitter := w.fate(from, to, frame[0] == 1)
		for range copies {
			if jitter == 0 {
				deliver()
			} else {
				time.AfterFunc(rand.N(jitter), deliver)
			}
		}
	}
}

func (w *network) fate(from, to int, multicast bool) (copies int, jitter time.Duration) {
	copies = 1
	for _, r := range w.rules {
		switch {
		case r.from != 0 && r.from != from, r.to != 0 && r.to != to, r.multicast && !multicast:
			continue
		case rand.IntN(100) < r.loss, r.burst > 0 && boottime.Now()%r.burst >= r.burst/2:
			return 0, 0
		case rand.IntN(100) < r.double:
			copies++
		}
		jitter += r.jitter
	}
	return copies, jitter
}

// add applies rules until the returned function is called.
func (w *network) add(rules ...*rule) (remove func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rules = append(w.rules, rules...)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.rules = slices.DeleteFunc(w.rules, func(r *rule) bool { return slices.Contains(rules, r) })
	}
}
