package cache

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/cache/internal/timing"
)

// slave is the part of a Cache that receives the log from a master.
type slave struct {
	*storage

	masterTerm      Reign          // term of the master to follow; zero: none
	masterAddr      netip.AddrPort // address of the master's cache
	masterChanged   signal         // wakes the goroutine that follows the master, because target or at has changed
	stream          stream
	masterGreeting  greeting           // of the master that this slave has connected to last
	partialSnapshot *replica           // incomplete snapshot from a stream that broke; the next stream completes it
	cancelStream    context.CancelFunc // ends the stream to the master, or a running call of Barrier
	outOfMemory     bool               // the master's entries do not fit into this instance's memory
	copyRetryAt     time.Duration      // when to request a copy again, if short is set

	levelWithMaster levelWith   // with the master that this slave has connected to last
	levelWithPeers  []levelWith // with the peers of the last barrier
}

// unfollow stops receiving log records: it closes the stream from the master and cancels a running Barrier.
func (c *slave) unfollow() {
	c.masterTerm, c.masterAddr = Reign{}, netip.AddrPort{}
	c.cancelStream()
	if conn := c.stream.conn; conn != nil { // closed here, so that no further record is applied
		_ = conn.Close()
	}
	c.masterChanged.notify()
}

// stream is the state of the connection on which this instance receives log records. A slave receives them
// from the master, and a new master from a peer while it catches up ([Cache.Barrier]). The cache's mutex
// guards the fields.
type stream struct {
	conn              *secure.Conn // nil: there is no connection
	sender            InstanceID
	epoch             uint64        // epoch of the term in which the other end sends records
	connected         bool          // a master has accepted this slave
	incomplete        bool          // this copy is incomplete until a snapshot has arrived
	incoming          *replica      // the part of the snapshot that has arrived; nil: no snapshot is on its way
	reused            []reusedEntry // entries of the snapshot that an earlier stream had already delivered
	snapshotEnd       uint64        // the snapshot is complete once the log record with this number has arrived; 0: not known yet
	received          int           // number of entries of the snapshot that have arrived
	entries           uint64        // about how many entries the snapshot has
	reportedAt        time.Duration // when the last event about the snapshot's progress was sent
	fork              uint64        // number of the last log record that is the same in the old copy and in the snapshot
	confirmedAckAt    time.Duration // when this slave sent the last ack that the master has confirmed
	lastFrameAt       time.Duration // when the last frame arrived
	clockSet          bool          // this stream has set the log's clock; later frames only set it forward
	masterLast        uint64        // number of the last record in the master's log
	needsSnapshot     bool          // this slave has to request a snapshot when it connects again
	orphansSent       bool          // this stream has sent the entries in c.pending to the master
	noCopy            bool          // this instance keeps no copy, and ignores the entries
	masterLastAtStart uint64        // number of the master's last record when the stream began
	ownLastAtStart    uint64        // number of this copy's last record at that time
	acker             *acker        // nil unless this instance receives records from a master
}

const (
	dialTimeout   = 2 * time.Second
	answerTimeout = 30 * time.Second // how long an instance, or the keeper of a dead one, may take to answer
	minRetryPause = 5 * time.Millisecond
	maxRetryPause = time.Second
)

// errOldMaster ends a stream to a master whose term is older than the one that this slave has promised to
// follow.
var errOldMaster = errors.New("cache: this slave has promised to follow a newer master")

// runFollowLoop keeps a stream open to the present master until ctx ends.
func (c *Cache) runFollowLoop(ctx context.Context) {
	pause := minRetryPause
	var last Reign
	for ctx.Err() == nil {
		c.mu.Lock()
		term, addr := c.masterTerm, c.masterAddr
		if !addr.IsValid() || c.promisedTerm.Outranks(term) {
			c.mu.Unlock()
			timing.Sleep(ctx, c.masterChanged, time.Hour)
			continue
		}
		select {
		case <-c.masterChanged: // the new target was read above, so the signal is no longer needed
		default:
		}
		life := time.Duration(math.MaxInt64)
		if c.outOfMemory && c.keepsNoCopy() && !c.cfg.NoCopy {
			life = c.copyRetryAt - c.uptime()
		}
		inner, cancel := context.WithTimeout(ctx, life)
		c.cancelStream = cancel
		c.mu.Unlock()
		if term != last {
			last, pause = term, minRetryPause
		}
		began := c.uptime()
		welcomed, err := c.followMaster(inner, term, addr)
		cancel()
		c.cfg.Log.Debug().Err(err).Stringer("addr", addr).Msg("Stream to the master ended")
		if welcomed {
			pause = minRetryPause
			c.emit(Event{Type: EventBroken, Peer: term.Instance, Addr: addr, Epoch: term.Epoch, Detail: err.Error()})
			if c.uptime()-began > maxRetryPause {
				continue // dial again at once, because the keeper of a dead master may report the death
			}
		}
		if dead, ok := errors.AsType[*secure.DeadError](err); ok {
			o := obituary(dead.Notice)
			c.emit(Event{Type: EventObituary, Peer: o.Instance, Addr: addr, Obituary: o})
			pause = maxRetryPause
		}
		if errors.Is(err, syscall.ECONNREFUSED) {
			c.emit(Event{Type: EventRefused, Peer: term.Instance, Addr: addr, Epoch: term.Epoch})
		}
		timing.Sleep(ctx, c.masterChanged, pause/2+rand.N(pause))
		pause = min(2*pause, maxRetryPause)
	}
}

// followMaster connects to a master and replicates its log until the stream ends. The result welcomed is true
// if the master accepted this slave.
func (c *Cache) followMaster(ctx context.Context, term Reign, addr netip.AddrPort) (welcomed bool, err error) {
	s, err := c.dial(ctx, addr, modeFollow, term, answerTimeout)
	if err != nil {
		return false, err
	}
	defer c.guard.Drop(s.conn)
	if s.welcome.instance != term.Instance {
		return false, fmt.Errorf("cache: instance %v answered, but instance %v was expected", s.welcome.instance, term.Instance)
	}
	return true, c.copyFrom(ctx, s, false)
}

// copyFrom replicates another instance's log into the local replica until the stream ends. If pull is true,
// it returns as soon as the replica has caught up.
func (c *Cache) copyFrom(ctx context.Context, s *session, pull bool) error {
	defer context.AfterFunc(ctx, func() { _ = s.conn.Close() })()
	c.mu.Lock()
	if ctx.Err() != nil { // another connection may have replaced this one in c.stream
		c.mu.Unlock()
		return ctx.Err()
	}
	c.attach(stream{noCopy: s.hello.noCopy, conn: s.conn, sender: s.welcome.instance, epoch: s.welcome.term.Epoch, connected: !pull, lastFrameAt: c.uptime(), masterLast: s.welcome.last})
	if !pull {
		if c.levelWithMaster.id != s.welcome.instance {
			c.levelWithMaster = levelWith{id: s.welcome.instance, name: s.welcome.name}
		}
		c.masterGreeting = greeting{s.welcome.instance, s.welcome.greeting}
		c.emit(Event{Type: EventConnected, Peer: s.welcome.instance, Name: s.welcome.name, Addr: s.addr, Epoch: s.welcome.term.Epoch, RoundTrip: s.roundTrip})
	}
	c.mu.Unlock()
	defer c.streamClosed(s.conn)
	if err := c.requestCopy(s.conn, &s.welcome, pull); err != nil {
		return err
	}
	return c.receive(s.conn, s.frames, pull)
}

// attach makes s the current incoming stream. It saves any partial snapshot of the previous stream in c.part,
// so that a later stream can resume the transfer.
func (c *slave) attach(s stream) {
	old := &c.stream
	if old.incoming != nil {
		c.partialSnapshot = old.incoming
	}
	s.needsSnapshot, s.incomplete, s.received, s.entries = old.needsSnapshot, old.incomplete, old.received, old.entries
	c.stream = s
}

// requestCopy prepares the local replica to receive log records or a snapshot, whichever the sender has announced
// in w. Then it tells the sender to start, if the sender waits for that.
func (c *Cache) requestCopy(conn *secure.Conn, w *welcome, pull bool) error {
	c.mu.Lock()
	idle, b := c.stream.noCopy, c.partialSnapshot
	c.partialSnapshot = nil
	c.mu.Unlock()
	if idle {
		if w.resumes {
			return sendReused(conn, nil)
		}
		return nil
	}
	var all []reusedEntry
	switch {
	case !w.snapshot:
		b = nil
	case b == nil || !w.resumes:
		b = newReplica(&c.cfg)
	default:
		all = b.resumeSnapshot(w)
	}
	c.mu.Lock()
	err := errOldMaster
	if c.stream.conn == conn {
		err = c.applyWelcome(w, b, all)
	} else if c.partialSnapshot == nil {
		c.partialSnapshot = b
	}
	c.mu.Unlock()
	if err == nil && (pull || w.resumes) {
		err = sendReused(conn, all)
	}
	return err
}

// applyWelcome initializes the stream's state and the replica's clock from the sender's welcome message.
//
// If a snapshot follows, it is written to the replica b. The slice kept lists the entries that b still has
// from an interrupted snapshot.
func (c *Cache) applyWelcome(w *welcome, b *replica, kept []reusedEntry) error {
	s := &c.stream
	s.incomplete, s.received, s.entries = w.snapshot, len(kept), w.entries
	s.masterLastAtStart = w.last
	s.ownLastAtStart = c.local.log.last
	if !w.snapshot {
		c.revealAll() // the sender's log has all records of this copy
		c.setClock(c.local, w.now)
		return nil
	}
	c.setClock(b, w.now)
	if err := b.beginSnapshot(w); err != nil {
		return err
	}
	s.incoming, s.reused, s.fork, s.reportedAt = b, kept, w.fork, c.uptime()
	c.emit(Event{Type: EventSnapshot, Peer: w.instance, Name: w.name, Count: s.received, To: w.entries, Detail: "begins"})
	return nil
}

// setClock sets the clock of a replica to the sender's time. Only the first frame of a stream may set the
// clock back, because a new master's clock can differ. In later frames, an earlier time just means that the
// frame was delayed.
func (c *slave) setClock(log *replica, now int64) {
	if offset := now - c.uptime().Milliseconds(); offset > log.clockOffset || !c.stream.clockSet {
		log.clockOffset = offset
	}
	c.stream.clockSet = true
}

// streamClosed notes that the stream over conn has ended.
func (c *slave) streamClosed(conn *secure.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stream.conn != conn {
		return // another stream has replaced this one
	}
	echo := c.stream.confirmedAckAt
	if c.stream.incoming != nil {
		echo = 0 // the master confirmed acks for the incomplete snapshot, and not for the copy in use
	}
	c.attach(stream{masterLast: c.stream.masterLast, confirmedAckAt: echo})
}
