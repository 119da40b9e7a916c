package cache

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// receive applies incoming replication frames until the stream ends. If pull is true, it returns nil as soon
// as this instance has caught up with the sender.
func (c *Cache) receive(conn *secure.Conn, r *frame.Reader, pull bool) error {
	acks := &acker{c: c, conn: conn}
	c.mu.Lock()
	if !pull && c.stream.conn == conn {
		c.stream.acker = acks
	}
	c.mu.Unlock()
	silence := c.idleTimeout()
	copying := false // during a snapshot, acks are also sent while a frame arrives, because a long frame can outlast the master's timeout
	r.Interval = silence / 10
	r.Alive = func(now time.Time) error {
		_ = conn.SetDeadline(now.Add(silence + r.Interval))
		if copying {
			return acks.send(0, 0)
		}
		return nil
	}
	received := deltaCodec{values: map[string][]byte{}}
	for {
		kind, body, err := r.Next()
		size := frame.HeaderSize + len(body)
		if kind == frame.Repeat {
			kind = frame.Live
			body, err = received.unpack(body)
		}
		if err != nil {
			return err
		}
		c.mu.Lock()
		c.counters.BytesReceived += uint64(size)
		n, orphans, err := c.handleFrame(conn, kind, body, pull)
		nack := errors.Is(err, errOldMaster)
		fence := c.promisedTerm
		stored := c.lastSyncedOfMaster()
		relied := c.local.hadInFlight()
		c.mu.Unlock()
		if nack {
			body, _ := binary.Append(nil, binary.BigEndian, fence)
			_, _ = conn.Write(frame.New(frame.Nack, body))
		}
		switch {
		case kind == frame.End && err == nil && pull:
			return nil
		case err != nil:
			return err
		case pull:
			continue
		}
		if len(orphans) > 0 {
			if err := acks.sendOrphans(orphans); err != nil {
				return err
			}
		}
		copying = n == 0
		if r.Ready() {
			continue // more frames have arrived, and a single ack will do for all of them
		}
		if relied {
			c.noteReliance()
		}
		if err := acks.send(n, stored); err != nil {
			return err
		}
	}
}

// idleTimeout returns how long a stream may be without incoming data before it is closed.
func (c *core) idleTimeout() time.Duration { return max(5*c.pingInterval(), 3*time.Second) }

// handleFrame applies one replication frame. It returns the record number to acknowledge, and any entries of
// a deposed master that this slave has to send to the current master.
func (c *Cache) handleFrame(
	conn *secure.Conn, kind frame.Kind, body []byte, pull bool,
) (n uint64, orphans []*orphan, err error) {
	s := &c.stream
	if s.conn != conn {
		return 0, nil, errOldMaster
	}
	l, rest, malformed := parseRecordsHeader(body) // the result has a meaning only for these two kinds of frames
	if kind == frame.Live || kind == frame.Ping {
		s.epoch = max(s.epoch, l.epoch)
	}
	if !c.acceptsFramesFrom(conn, pull) {
		return 0, nil, errOldMaster
	}
	if s.noCopy { // this instance keeps no copy, but a master of an earlier release sends the entries nevertheless
		s.lastFrameAt = c.uptime()
		return 0, nil, nil
	}
	into := c.local
	if s.incoming != nil {
		into = s.incoming
	}
	defer func() {
		switch { // only a part of the frame may have been applied, so the copy cannot be used
		case err == nil || errors.Is(err, errOldMaster):
		case s.incoming != nil:
			s.incoming = nil
		default:
			s.needsSnapshot = true
			c.intact = false
		}
	}()
	if s.incoming == nil && (kind == frame.Snapshot || kind == frame.Gone || kind == frame.Snapped) {
		return 0, nil, fmt.Errorf("%w: a frame of kind %d belongs to a snapshot that was not announced", errMalformed, kind)
	}
	switch kind {
	case frame.Live, frame.Ping:
		if malformed != nil || kind == frame.Ping && len(rest) < 16 {
			return 0, nil, errMalformed
		}
		s.lastFrameAt, s.masterLast = c.uptime(), l.last
		s.confirmedAckAt = max(s.confirmedAckAt, time.Duration(l.confirmedAck))
		c.setClock(into, l.now)
		if kind == frame.Ping {
			d := digest{Count: binary.BigEndian.Uint64(rest), Hash: binary.BigEndian.Uint64(rest[8:])}
			own, contents := into.digest()
			other := len(rest) >= 24 && binary.BigEndian.Uint64(rest[16:]) != contents
			if s.incoming == nil && l.first == into.log.last && (own.Count != d.Count || own.Hash != d.Hash || other) {
				c.counters.Resyncs++
				c.emit(Event{Type: EventResync, Peer: s.sender, Detail: fmt.Sprintf("%d entries here, %d on the master, at record %d", own.Count, d.Count, l.first)})
				return 0, nil, fmt.Errorf("%w: this slave's copy of the cache differs from the master's",
					frame.ErrChecksum)
			}
			if len(rest) >= 32 {
				into.committed = max(into.committed, min(binary.BigEndian.Uint64(rest[24:]), into.log.last))
			}
			break
		}
		if l.first != into.log.last+1 {
			return 0, nil, fmt.Errorf("%w: record %d came directly after record %d", errMalformed, l.first, into.log.last)
		}
		if err := into.applyAll(rest, l.count); err != nil {
			return 0, nil, err
		}
		if into == c.local {
			c.wakeReaders()
		}
	case frame.Snapshot:
		s.lastFrameAt = c.uptime()
		n, err := into.applyEncoded(body, 0)
		if err != nil {
			return 0, nil, err
		}
		s.received += int(n)
		if s.lastFrameAt-s.reportedAt >= time.Second {
			s.reportedAt = s.lastFrameAt
			c.emit(Event{Type: EventSnapshot, Peer: s.sender, Count: s.received, To: s.entries, Detail: "goes on"})
		}
	case frame.Gone:
		if err := s.removeGone(body); err != nil {
			return 0, nil, err
		}
	case frame.Snapped:
		if len(body) < 8 {
			return 0, nil, errMalformed
		}
		s.snapshotEnd = max(1, binary.BigEndian.Uint64(body))
	case frame.End:
		if !pull {
			return 0, nil, errMalformed
		}
	default:
		return 0, nil, fmt.Errorf("%w: the peer that sends the replication log sent a frame of the unexpected kind %d", errMalformed, kind)
	}
	if !pull && c.stopIfTooLarge() {
		return 0, nil, errOutOfMemory
	}
	looked := uint32(0)
	pause := func() bool { // releases the lock now and then
		looked++
		c.yieldLock(looked)
		return c.acceptsFramesFrom(conn, pull)
	}
	if b := s.incoming; b != nil && s.snapshotEnd > 0 && b.log.last >= s.snapshotEnd {
		only, ok := c.local.findOrphans(b, s.fork, pause)
		if !ok || !c.orderSnapshot(b, pause) || !c.addPending(only, pause) {
			return 0, nil, errOldMaster
		}
		c.reportLostEntries(b, only)
		c.installSnapshot(b)
	}
	if s.incoming != nil {
		return 0, nil, nil
	}
	if r := c.local.lastTerm(); r.Outranks(c.promisedTerm) {
		c.promisedTerm = r // a copy that has records of a term refuses masters of older terms
	}
	if !pull && c.local.log.last >= s.masterLastAtStart {
		c.becomeIntact()
		if c.local.log.last >= s.masterLast {
			c.levelWithMaster.until = time.Now()
		}
	}
	if !pull && len(c.pending) > 0 && !s.orphansSent {
		s.orphansSent = true
		if !c.prunePending(pause) {
			return 0, nil, errOldMaster
		}
		orphans = slices.Collect(maps.Values(c.pending))
	}
	return c.local.log.last, orphans, nil
}

// acceptsFramesFrom reports whether frames from conn may still be applied. It returns false once another connection has
// replaced conn, or once this instance has accepted a master with a newer term than the sender's.
func (c *slave) acceptsFramesFrom(conn *secure.Conn, pull bool) bool {
	s := &c.stream
	return s.conn == conn && (pull || c.promisedTerm.Instance == s.sender || !c.promisedTerm.Outranks(Reign{Epoch: s.epoch, Instance: s.sender}))
}

// The sizes of the body of an ack (PROTOCOL.md §10.2). Only a slave with Config.Durable sends the last field.
//
//	| last record held 8 | slave's clock 8 | last record on disk 8 |
const (
	ackSize        = 16
	durableAckSize = 24
)

// acker sends the acks of a slave. The receiver sends one when records have arrived, and the disk's writer another
// when they are synced. So a slow disk does not delay the ack that keeps this slave in sync.
type acker struct {
	c    *Cache
	conn *secure.Conn

	mu           sync.Mutex // guards the fields below, and keeps frames from mixing on conn
	held, stored uint64
	buf          [frame.HeaderSize + durableAckSize]byte
}

// send acknowledges that this slave has the records up to held, and those up to stored on disk.
func (a *acker) send(held, stored uint64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.held = max(a.held, held)
	a.stored = max(a.stored, stored)
	body := binary.BigEndian.AppendUint64(a.buf[frame.HeaderSize:frame.HeaderSize], a.held)
	body = binary.BigEndian.AppendUint64(body, uint64(a.c.cfg.Now()))
	if a.c.cfg.Durable {
		body = binary.BigEndian.AppendUint64(body, a.stored)
	}
	frame.PutHeader(a.buf[:], frame.Ack, body)
	_, err := a.conn.Write(a.buf[:frame.HeaderSize+len(body)])
	return err
}

// sendOrphans sends entries that only a deposed master had.
func (a *acker) sendOrphans(orphans []*orphan) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return sendOrphans(a.conn, orphans)
}

// lastSyncedOfMaster returns the last record of the master's log that this slave has on disk. Until a snapshot is
// complete, this copy may be no part of that log.
func (c *slave) lastSyncedOfMaster() uint64 {
	if s := &c.stream; s.lacksSnapshot() || s.noCopy {
		return 0
	}
	return c.lastSynced()
}
