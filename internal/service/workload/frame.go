package workload

import (
	"encoding/binary"
	"time"
)

const (
	frameSize = 32
	maxSeq    = 1<<56 - 1
)

// kind is the purpose of a frame between the instance and its keeper process, such as "kill". The package
// comment lists the values.
type kind byte

const (
	kindFeed    kind = 0
	kindStop    kind = 1
	kindKill    kind = 2
	kindSignal  kind = 3
	kindStarted kind = 16
	kindFailed  kind = 17
	kindEnded   kind = 18
	kindLeft    kind = 19
)

// frame is one message between the instance and its keeper, the helper process that runs COMMAND. The
// package comment draws the layout.
type frame struct {
	instance [8]byte
	epoch    uint64
	kind     kind
	seq      uint64 // sequence number; only its lower 56 bits are sent
	value    uint64
}

// put encodes the frame into b.
func (f frame) put(b *[frameSize]byte) {
	copy(b[0:8], f.instance[:])
	binary.BigEndian.PutUint64(b[8:16], f.epoch)
	binary.BigEndian.PutUint64(b[16:24], f.seq&maxSeq)
	b[16] = byte(f.kind)
	binary.BigEndian.PutUint64(b[24:32], f.value)
}

// parseFrame decodes a frame that put has encoded.
func parseFrame(b *[frameSize]byte) frame {
	return frame{
		instance: [8]byte(b[0:8]), epoch: binary.BigEndian.Uint64(b[8:16]), kind: kind(b[16]),
		seq: binary.BigEndian.Uint64(b[16:24]) & maxSeq, value: binary.BigEndian.Uint64(b[24:32]),
	}
}

// lease is the deadline until which COMMAND may run. Within one epoch it can only be extended.
type lease struct {
	instance [8]byte
	epoch    uint64
	until    time.Duration // when the lease ends, on CLOCK_BOOTTIME
	fed      bool          // whether the instance has sent an end time yet; before that, COMMAND may not start
}

// update applies a received frame to the lease. It returns false if the frame must be ignored, because it
// comes from another instance or an older epoch. Only a newer epoch can shorten the lease.
func (l *lease) update(f frame) bool {
	if f.instance != l.instance || (l.fed && f.epoch < l.epoch) {
		return false
	}
	if f.kind != kindFeed {
		return true
	}
	until := time.Duration(min(f.value, 1<<63-1))
	if !l.fed || f.epoch > l.epoch || until > l.until {
		l.until = until
	}
	l.epoch = f.epoch
	l.fed = true
	return true
}

// over reports whether the lease has expired, in which case COMMAND has to be killed.
func (l *lease) over(now time.Duration) bool { return l.fed && now >= l.until }
