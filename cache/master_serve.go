package cache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

const (
	writeTimeout   = 10 * time.Second
	maxHello       = 16 << 10
	maxWelcome     = 64 << 10 // largest answer to a hello, with the names of the caches and the history of terms
	maxFollowers   = 256
	maxEpoch       = 1<<63 - 1 // greatest epoch that is accepted, the same as in heartbeats
	entriesPerLock = 128       // how many entries a loop handles before it releases the lock for a moment, so that writers can run
)

// follower is the sender's state for one replication stream. The receiver is usually a slave. It can also be
// a new master that is catching up, a peer that compares copies, or the file that persists the cache.
//
// The cache's mutex guards the embedded Follower and all fields below it.
type follower struct {
	c             *Cache
	conn          *secure.Conn // nil: the receiver is the file on disk
	deadlineSetAt time.Time    // when the deadline for writing was last extended
	header        [frame.HeaderSize + recordsHeaderSize + 32]byte
	pingedAt      time.Duration // when the last ping was sent
	snapshotBuf   []byte        // body of the previous snapshot frame; the next one uses the same memory

	Follower               // its fields InStep, Behind, Short, Snapshot and Silent are set by Cache.Status only
	source        *replica // the copy that is sent, even if another one has replaced it in Cache.own
	pull          bool     // the receiver gets the log up to now, and then the stream ends
	asks          bool     // the receiver gets only what Config.Answer returns
	checks        bool     // the receiver gets only the result of checkFile
	calls         bool     // the receiver gets only what Config.Serve returns
	acceptsDeltas bool     // the receiver can read frame.Repeat
	witness       bool     // the slave has declared that it never becomes master
	greeting      string   // Config.Greeting of the slave
	memoryLimit   int64    // memory that the entries may take on the slave, in bytes; 0: the master need not consider it

	wake     signal // wakes the sender
	sleeping bool   // the sender has sent everything, and waits for new records
	wakeAt   int64  // a sleeping sender has to wake when the log has grown to this many bytes (ring.total)
	cursor   cursor
	snapshot *snapshotCursor // the snapshot that is under way; nil: none
	closed   bool            // the stream has ended, or has to end

	votes       int    // see Voters.Slaves; 0 once the slave has opened another stream
	countedUpTo uint64 // the slave's votes count for the records up to this number
	complete    bool   // kept has reached quorum.completeFrom

	inSync       bool          // commits wait for this slave; see insync.go
	ackClock     uint64        // when the slave sent its last ack, by the slave's clock
	lastAckAt    time.Duration // when the slave's last ack arrived
	unackedSince time.Duration // when the first frame after the last ack was sent; 0: none was sent
	syncTarget   uint64        // the slave is in sync if it acknowledges this record soon enough after syncTargetAt
	syncTargetAt time.Duration
}

// accept serves or refuses an incoming connection. start must run its argument on a new goroutine. A connection
// beyond secure.MaxStrangers is refused without one, so that a burst cannot pile up goroutines and descriptors.
func (c *Cache) accept(ctx context.Context, raw net.Conn, start func(func())) {
	conn := secure.NewConn(raw, false)
	end := func(err error) {
		_ = conn.Close()
		if ctx.Err() == nil {
			c.rejectLog.reject(raw.RemoteAddr(), err)
		}
	}
	if err := c.guard.Track(conn); err != nil {
		end(err)
		return
	}
	start(func() {
		err := c.answerConn(ctx, conn)
		if !c.guard.Forget(conn) {
			err = secure.ErrCrowded
		}
		end(err)
	})
}

// answerConn performs the handshake on an incoming connection, and then streams the data that the peer has
// requested. It passes a gossip connection to memberlist instead, and waits until that is closed, so that the
// connection keeps counting towards secure.MaxStrangers.
func (c *Cache) answerConn(ctx context.Context, conn *secure.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(secure.StrangerTime))
	first, err := conn.First()
	if err != nil {
		return err
	}
	switch first {
	case secure.FirstStream, secure.FirstTLS:
	case secure.FirstGossip:
		_ = conn.SetDeadline(time.Time{})
		return c.gossip.Serve(ctx, conn)
	default:
		return fmt.Errorf("%w: the connection starts with the unexpected byte %#02x", errMalformed, first)
	}
	if err := c.guard.Server(conn, first); err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Now().Add(secure.StrangerTime))
	var magic [4]byte
	if _, err := io.ReadFull(conn, magic[:]); err != nil {
		return err
	}
	if string(magic[:]) != streamMagic {
		return fmt.Errorf("%w: the stream starts with the unexpected bytes %q", errMalformed, magic)
	}
	r := frame.NewReader(conn, maxHello)
	kind, body, err := r.Next()
	if err != nil {
		return err
	}
	if err := c.guard.Admit(conn); err != nil {
		return err
	}
	f := &follower{c: c, conn: conn, wake: newSignal()}
	w, err := c.handleHello(f, kind, body)
	if err != nil {
		_, _ = conn.Write(frame.New(frame.Refuse, []byte{refusalCode(err)}))
		return err
	}
	defer c.removeFollower(f)
	if f.checks {
		w.greeting = c.checkFile(ctx)
		return sendFrame(conn, frame.Welcome, w.marshal())
	}
	if _, err := conn.Write(frame.New(frame.Welcome, w.marshal())); err != nil {
		return err
	}
	if f.calls {
		return c.serveCalls(ctx, conn, r)
	}
	if f.asks {
		_, err := conn.Write(frame.New(frame.Answer, c.cfg.Answer()))
		return err
	}
	if f.pull || w.resumes {
		if err := f.readReused(r); err != nil {
			return err
		}
	}
	_ = conn.SetDeadline(time.Time{})
	r.Limit = maxFrame
	acks := make(chan error, 1)
	go func() { acks <- f.readAcks(r) }()
	err = f.send(ctx)
	_ = conn.Close()
	return errors.Join(err, <-acks)
}

// handleHello validates the first message of an incoming stream, registers the stream, and returns the reply.
func (c *Cache) handleHello(f *follower, kind frame.Kind, body []byte) (*welcome, error) {
	var h hello
	if kind != frame.Hello {
		return nil, fmt.Errorf("%w: the first frame is of kind %d, and not a hello", errMalformed, kind)
	}
	if err := h.unmarshal(body); err != nil {
		return nil, err
	}
	f.Instance, f.Name, f.pull, f.NoCopy, f.memoryLimit, f.acceptsDeltas = h.instance, h.name, h.mode == modePull, h.noCopy, h.memoryLimit, h.acceptsDeltas
	f.witness = h.acceptsDeltas && h.memoryLimit == 0
	f.Addr, _ = netip.ParseAddrPort(h.addr)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case h.cluster != clusterTag(c.cfg.Cluster):
		return nil, errCluster
	case h.instance == c.cfg.Instance:
		return nil, errSelf
	case c.closed || len(c.followers) >= maxFollowers:
		return nil, errBusy
	case h.mode == modeFollow && !c.isMaster:
		return nil, errNoMaster
	case f.pull && (h.term.Instance != h.instance || h.term.Epoch > maxEpoch):
		return nil, errMalformed // an instance can only begin a term of its own
	case f.pull:
		c.promiseTerm(h.term, h.name) // the peer is about to become master, so stop accepting older masters
	case h.mode == modeCompare && !h.term.Instance.IsZero():
		f.checks, f.pull = true, true
		return c.newWelcome(), nil
	case h.mode == modeCompare:
		return c.beginComparison(f, h.term.Epoch)
	case h.mode == modeAsk && c.cfg.Answer != nil:
		f.asks, f.pull = true, true
		return c.newWelcome(), nil
	case h.mode == modeCall && c.cfg.Serve != nil && f.conn.Encrypted():
		f.calls, f.pull = true, true
		return c.newWelcome(), nil
	case h.mode != modeFollow:
		return nil, errMalformed
	}
	r := c.local
	f.source = r
	w := c.newWelcome()
	w.fork = lastCommonRecord(r.terms, r.log.last, h.history, h.last)
	switch {
	case f.NoCopy:
		f.cursor.n = r.log.last
	case !h.needsSnapshot && h.last == w.fork && r.log.hasAllAfter(h.last):
		f.cursor, f.Acked = r.log.cursorAfter(h.last), h.last
	default:
		f.beginSnapshot(w, h.resumes)
		if tooOldToCompare(r.terms, h.history) {
			w.fork = h.last
		}
		c.counters.Snapshots++
	}
	f.lastAckAt = c.uptime()
	f.syncTarget, f.syncTargetAt = r.log.last, f.lastAckAt
	if !f.pull {
		w.greeting, f.greeting = c.cfg.Greeting, h.greeting
		for old := range c.followers {
			if old.Instance == f.Instance {
				old.close() // the slave has opened a new stream
				old.votes = 0
			}
		}
		f.votes = c.quorum.voters.Slaves[f.Instance]
		c.emit(Event{Type: EventConnected, Peer: f.Instance, Name: f.Name, Addr: f.Addr})
	}
	c.followers[f] = struct{}{}
	c.updateMemoryLimit()
	return w, nil
}

// newWelcome describes this instance and its log, as the reply to a peer's hello message.
func (c *core) newWelcome() *welcome {
	r := c.local
	return &welcome{instance: c.cfg.Instance, name: c.cfg.Name, term: r.lastTerm(), last: r.log.last, now: c.now(), history: r.terms, inSync: r.inSync}
}

// removeFollower unregisters a follower whose stream has ended.
func (c *master) removeFollower(f *follower) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.closed = true
	if !f.inSync || !c.synchronous || !c.isMaster || c.closed {
		c.removeInSync(f, "its stream broke")
		delete(c.followers, f)
		c.updateMemoryLimit()
	} // dropSilentSlaves removes a slave in sync later, because for a while the slave still relies on having every entry
	if !f.pull && !c.closed {
		c.emit(Event{Type: EventBroken, Peer: f.Instance, Name: f.Name, Addr: f.Addr})
	}
	c.ackArrived.broadcast()
}

// close closes the stream. The goroutines that serve the stream then unregister it.
func (f *follower) close() {
	f.closed = true
	_ = f.conn.Close()
	f.wakeSender()
}

// wakeSender wakes the sender.
func (f *follower) wakeSender() {
	f.sleeping = false
	f.wake.notify()
}
