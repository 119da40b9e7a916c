package electiontest

import (
	"cmp"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// The cache as the election sees it: one log, written by whoever works, copied
// over streams. Records have no content: where a copy ends, and which reign
// wrote which part of it, is all that matters.

// Cache says whether a scenario has a cache, and of which kind.
type Cache uint8

// What a put waits for.
const (
	CacheOff Cache = iota
	CacheAsync
	CacheSync   // all slaves in sync
	CacheFenced // nothing, but with a quorum a fence then waits for the commit
)

// awaited reports whether callers wait for commits.
func (c Cache) awaited() bool { return c == CacheSync || c == CacheFenced }

// seg is a run of records that one reign wrote.
type seg struct {
	epoch uint64
	by    heartbeat.InstanceID
	start uint64 // n of the last record before it
}

// wlog is a log. It is a value: segments are never changed in place.
type wlog struct {
	segs []seg
	end  uint64
}

func (l *wlog) last() seg {
	if len(l.segs) == 0 {
		return seg{}
	}
	return l.segs[len(l.segs)-1]
}

func (l *wlog) pos() heartbeat.LogPos {
	return heartbeat.LogPos{Epoch: l.last().epoch, N: l.end}
}

// segOf returns the run that has record n.
func (l *wlog) segOf(n uint64) (found seg) {
	for _, s := range l.segs {
		if s.start < n {
			found = s
		}
	}
	return found
}

// put adds a record of a reign.
func (l *wlog) put(by heartbeat.InstanceID, epoch uint64) {
	if s := l.last(); s.by != by || s.epoch != epoch {
		l.segs = append(l.segs[:len(l.segs):len(l.segs)], seg{epoch, by, l.end})
	}
	l.end++
}

// contains reports whether record n of a reign is in the log.
func (l *wlog) contains(s seg, n uint64) bool {
	for i, t := range l.segs {
		if t == s {
			end := l.end
			if i+1 < len(l.segs) {
				end = l.segs[i+1].start
			}
			return n <= end
		}
	}
	return false
}

// copyOf is one instance's part of the cache.
type copyOf struct {
	log    wlog
	opened heartbeat.LogPos // the end of the log when its last term began
	sealed uint64           // frames of lesser epochs are refused
	pulled uint64           // the greatest epoch that pulled from it
	told   election.LogAt   // what the machine knows
	sure   time.Duration    // local time; see election.LogAt
	reigns bool             // writes, and feeds the slaves
	ended  bool             // no more records: it hands over
	heir   *node            // who must hold all of it before that is told
	epoch  uint64           // it writes under
	acked  uint64           // all up to here has been acknowledged
	run    uint64           // numbers the reigns' ticks
	member []member         // by node
	lost   bool             // this opening told of a loss
	gave   wlog             // what it gave up for another log, and kept as orphans
	pull   uint64           // numbers the barriers
	waits  int              // answers that are outstanding
	to     *node            // the slave's master
	toID   heartbeat.InstanceID
	open   bool
	heard  time.Duration    // the last frame, local time
	took   heartbeat.LogPos // of the last frame taken
	lacks  time.Duration    // of a snapshot that is under way or still needed
	source *node            // who delivers one to a barrier
	dials  uint64           // numbers the attempts

	lastList heartbeat.LogPos // the note for its keeper; see election.Died
	fedAt    time.Duration    // when it last fed its slaves, in true time

	intact  bool // it has all that its votes were counted for
	syncing bool // a write to the disk is under way
	tally   tally
}

// member is a slave, as its master sees it.
type member struct {
	boot  int // of the process that is connected; 0 = none
	in    bool
	at    time.Duration // the last ack, local time
	stamp time.Duration // by the slave's clock
	acked uint64

	id      heartbeat.InstanceID
	counted uint64 // the last record for which its votes count

	listed   bool // the last list in the log names it; only a master without a quorum writes lists
	unlisted bool // This is set only in a frame, and says that the master lists no slave as surely in sync.
}

func (s *sim) caches() bool { return s.sc.Cache != CacheOff }

// putEvery is the time between two records, and two frames.
func (s *sim) putEvery() time.Duration { return cmp.Or(s.sc.Put, s.sc.Delay/3) }

// socketTimeout is the silence after which a slave is not in sync any more.
func (s *sim) socketTimeout() time.Duration { return 4 * s.putEvery() }

// call runs f on a node after d, unless its process has ended by then.
func (s *sim) call(n *node, d time.Duration, f func()) {
	s.push(item{at: s.now + d, kind: itemCall, node: n.i, boot: n.boot, call: f})
}

// stream brings something from a node to another by a connection: not at all
// while the link is cut.
func (s *sim) stream(from, to *node, f func()) {
	if !s.cut[from.i][to.i] {
		s.call(to, s.net.Min+s.upTo(s.net.Max-s.net.Min), f)
	}
}

func (n *node) cacheStarts() {
	n.c = copyOf{member: make([]member, len(n.s.nodes))}
	n.load()
	n.watchStream()
	if n.s.keeps() && !n.durable() {
		n.keep()
	}
}

// keeps reports whether copies are kept on disk. In the other half of the scenarios
// they are not, or the instances have no quorum.
func (s *sim) keeps() bool { return s.sc.Seed%2 == 1 || s.sc.Durable }

// logAt is what the machine is to know.
func (n *node) logAt() election.LogAt {
	lastWork := n.c.log.pos()
	if n.spec.Idle && n.c.reigns {
		lastWork = n.c.opened
	}

	return election.LogAt{
		LastWork:  lastWork,
		Log:       n.c.log.pos(),
		Sync:      n.s.sc.Cache == CacheSync,
		Async:     n.s.sc.Cache == CacheAsync || n.s.sc.Cache == CacheFenced,
		SureUntil: n.c.sure,
		Copying:   n.c.lacks > 0,
		Copy:      n.copyFlags(),
	}
}

// cacheDoes performs what an event means for the cache.
func (n *node) cacheDoes(e election.Event) {
	c := &n.c
	switch e.Type {
	case election.EventBarrier:
		c.lost = false
		c.sealed = max(c.sealed, e.Epoch)
		n.pullFrom(e)
	case election.EventLogLost, election.EventMaybeLost:
		c.lost = true
	case election.EventOpened:
		c.reigns, c.ended, c.heir, c.epoch, c.acked = true, false, nil, e.Epoch, c.log.end
		if c.to != nil {
			c.to, c.open, c.toID = nil, false, heartbeat.InstanceID{}
		}
		for i := range c.member {
			c.member[i].in, c.member[i].acked = false, 0
			c.member[i].counted = 0
			c.member[i].listed = false
		}
		c.opened = c.log.pos()
		first := c.log.end + 1
		c.tally = tally{holders: c.tally.holders, first: first, from: first, probe: first, probedAt: n.local()}
		c.intact = true
		if n.s.sc.Lacks&LackOwnTerm != 0 {
			c.acked = 0
		}
		if n.commits() { // the record that begins the term
			n.put()
		}
		c.run++
		n.cacheTick(c.run)
	case election.EventEpoch:
		c.epoch = e.Epoch
		for i := range c.member { // what was acked under the old one stands
			c.member[i].acked = min(c.member[i].acked, c.acked)
		}
	case election.EventSeal:
		c.ended = true
		c.heir = nil
		for _, o := range n.s.nodes {
			if o.id == e.Peer && !e.Peer.IsZero() {
				c.heir = o
			}
		}
		n.trySeal()
	case election.EventSealed, election.EventLost:
		c.reigns = false
		if n.s.sc.Lacks&LackVoidList == 0 {
			c.lastList = heartbeat.LogPos{}
		}
	case election.EventMaster:
		n.follows(e)
	}
}

// put adds a record to a master's log.
func (n *node) put() {
	n.c.log.put(n.id, n.c.epoch)
	n.s.chk.checkSeals(n, n.c.log.pos())
}

// setInSync changes whether a slave is in sync. Without a quorum that is a record, and a note for the keeper.
func (n *node) setInSync(m *member, in bool) {
	c := &n.c
	m.in = in
	if n.s.sc.Quorum > 0 || n.s.sc.Cache != CacheSync {
		return
	}

	if !c.ended {
		n.put()
		m.listed = in
	}
	if !c.ended || n.s.sc.Lacks&LackSealedList == 0 {
		c.lastList = c.log.pos()
	}
}

// cacheTick writes a record and feeds the slaves, again and again.
func (n *node) cacheTick(run uint64) {
	c := &n.c
	if !c.reigns || c.run != run {
		return
	}
	s := n.s
	if n.working && !c.ended {
		n.put()
	}
	n.sync()
	c.fedAt = s.now
	for i := range c.member {
		if m := &c.member[i]; m.in && n.local()-m.at > s.socketTimeout() {
			n.setInSync(m, false)
		}
	}
	n.tryAck()
	for i, o := range s.nodes {
		if m := c.member[i]; m.boot > 0 {
			log, epoch, boot := c.log, c.epoch, n.boot
			m.unlisted = c.tally.unlistedAt > 0 && s.sc.Lacks&LackUnlist == 0
			m.unlisted = m.unlisted || (s.sc.Quorum == 0 && !m.listed)
			s.stream(n, o, func() { o.frame(n, boot, m, epoch, log) })
		}
	}
	s.call(n, s.putEvery(), func() { n.cacheTick(run) })
}

// takeOver puts another copy's log in the place of this one. What only this one
// had is kept as orphans, and told (cache.orphans).
func (c *copyOf) takeOver(log wlog) (gives bool) {
	gives = c.log.end > 0 && !log.contains(c.log.last(), c.log.end)
	if gives {
		c.gave = c.log
	}
	c.log = log
	return gives
}

// copies reports whether the copy cannot go on with that log, but needs a snapshot
// first, which takes time. One that was interrupted goes on where it stopped.
func (n *node) copies(log *wlog) bool {
	c := &n.c
	if n.s.sc.Snapshot == 0 || log.end == 0 || log.contains(c.log.last(), c.log.end) {
		return false
	}
	if c.lacks <= 0 {
		c.lacks = n.s.sc.Snapshot
	}
	return true
}

// frame takes in what the master wrote, and acknowledges it.
func (n *node) frame(from *node, boot int, m member, epoch uint64, log wlog) {
	c := &n.c
	if c.to != from || !c.open || m.boot != n.boot || epoch < c.sealed {
		return
	}
	n.s.chk.takes(n, epoch)
	c.heard = n.local()
	if n.spec.NoCopy {
		return
	}
	if !m.in {
		n.confirmData(from)
	}
	if n.copies(&log) {
		if c.lacks -= n.s.putEvery(); c.lacks > 0 {
			return
		}
	}
	c.lacks = 0
	if !log.pos().Less(c.took) {
		if m.unlisted {
			c.sure = 0
		} else if m.in {
			c.sure = max(c.sure, m.stamp+n.s.socketTimeout()*4/5)
		}
		if c.takeOver(log) {
			n.s.rep.Cuts++
		}
		c.took = log.pos()
	}
	c.intact = true
	n.noteReliance()
	n.sync()
	ack := member{boot: n.boot, acked: log.end, counted: n.counted(), stamp: n.local()}
	n.s.stream(n, from, func() { from.ack(n, boot, epoch, ack) })
}

// confirmData tells the master's election that a frame has reached this slave.
func (n *node) confirmData(master *node) {
	if n.s.cut[n.i][master.i] || !master.up {
		return
	}

	received := election.SlaveReceived{Peer: n.id}
	n.s.call(master, n.s.net.Max, func() { master.step(received) })
}

// ack takes in what a slave holds.
func (n *node) ack(from *node, boot int, epoch uint64, ack member) {
	c := &n.c
	m := &c.member[from.i]
	if boot != n.boot || !c.reigns || epoch != c.epoch || m.boot != ack.boot {
		return
	}
	m.at, m.stamp, m.acked = n.local(), ack.stamp, max(m.acked, ack.acked)
	m.counted = max(m.counted, ack.counted)
	if !m.in && m.acked >= c.log.end {
		n.setInSync(m, true)
	}
	n.tryAck()
	n.trySeal()
}

// tryAck acknowledges the puts that may be.
func (n *node) tryAck() {
	c, s := &n.c, n.s
	if n.commits() && c.reigns {
		n.commit()
	}
	if n.commits() || s.sc.Cache != CacheSync || c.log.end == c.acked {
		return
	}
	end, holders, votes := c.log.end, []holder{{n, n.boot}}, n.spec.Votes
	for i, m := range c.member {
		if m.in {
			end = min(end, m.acked)
			holders = append(holders, holder{s.nodes[i], m.boot})
			votes += s.nodes[i].spec.Votes
		}
	}
	if votes < s.sc.Quorum || end <= c.acked {
		return // in sync there are too few
	}
	c.acked = end
	if len(holders) > 1 {
		s.chk.acked(n, end, holders)
	}
}

// trySeal answers EventSeal once the heir holds all.
func (n *node) trySeal() {
	c := &n.c
	if !c.ended || !n.up {
		return
	}
	if c.heir == nil || c.member[c.heir.i].boot == c.heir.boot && c.member[c.heir.i].acked >= c.log.end {
		acked := c.heir != nil
		c.ended, c.heir = true, nil
		n.s.push(item{at: n.s.now, kind: itemInput, node: n.i, boot: n.boot, input: election.Sealed{Log: c.log.pos(), Acked: acked}})
	}
}

// pullFrom asks other copies for what this one lacks. Who does not answer is not
// waited for; what is being delivered is.
func (n *node) pullFrom(e election.Event) {
	s, c := n.s, &n.c
	c.pull++
	run := c.pull
	if n.hasSealedLog(e) {
		s.chk.skipsPull(n, e)
		e.Addrs = nil
	}
	c.waits = len(e.Addrs)
	late, got := false, false // the time for answers is over; something came
	done := func() {
		if c.pull == run && (c.waits <= 0 || late && c.source == nil) {
			c.pull++
			n.step(election.BarrierDone{Epoch: e.Epoch, Brought: got})
		}
	}
	c.source = nil
	for _, a := range e.Addrs {
		o := s.nodes[nodeAt(a)]
		if s.rejected[[2]int{n.i, o.i}] {
			s.call(n, 2*s.net.Max, func() {
				if c.pull == run {
					c.waits--
					done()
				}
			})
			continue
		}
		s.stream(n, o, func() {
			o.c.pulled = max(o.c.pulled, e.Epoch)
			if s.sc.Lacks&LackPullSeal == 0 {
				o.c.sealed = max(o.c.sealed, e.Epoch)
			}
			log, boot := o.c.log, o.boot
			s.stream(o, n, func() {
				var take func()
				take = func() {
					if c.pull != run {
						return
					}
					if c.log.pos().Less(log.pos()) {
						if c.source == nil && n.copies(&log) {
							c.source = o
						}
						if c.source == o && c.lacks > 0 {
							if o.boot == boot && o.up && !s.cut[o.i][n.i] {
								got = true
								c.lacks -= s.putEvery()
								s.call(n, s.putEvery(), take)
								return
							}
							c.source = nil // it is lost
						} else if c.source == nil || c.source == o {
							c.source, c.lacks, got = nil, 0, true
							c.takeOver(log)
							n.sync()
						}
					}
					c.waits--
					done()
				}
				take()
			})
		})
	}
	most := s.sc.Barrier
	if len(e.Addrs) == 0 {
		most = s.upTo(most)
	}
	s.call(n, most, func() { late = true; done() })
}

// follows has the copy follow a master.
func (n *node) follows(e election.Event) {
	c := &n.c
	if e.Peer.IsZero() || !e.Addr.IsValid() {
		return
	}
	c.sealed = max(c.sealed, e.Epoch)
	if c.toID == e.Peer && c.to != nil {
		return
	}

	// The master has changed, so the stream begins anew.
	c.to = n.s.nodes[nodeAt(e.Addr)]
	c.toID = e.Peer
	c.open = false
	if n.s.sc.Quorum == 0 {
		c.sure = 0
	}
	c.took = heartbeat.LogPos{}
	n.dial()
}

// dial opens the stream to the master, or finds that its host refuses.
func (n *node) dial() {
	s, c := n.s, &n.c
	to, id := c.to, c.toID
	if to == nil || to == n || c.reigns {
		return
	}
	rejected := s.rejected[[2]int{n.i, to.i}]
	if !rejected && (s.cut[n.i][to.i] || s.cut[to.i][n.i]) {
		return
	}
	c.dials++
	try := c.dials
	rtt := 2*s.net.Min + s.upTo(2*(s.net.Max-s.net.Min))
	s.call(n, rtt, func() {
		switch {
		case c.dials != try || c.to != to || c.open || c.reigns:
		case !to.up || rejected:
			n.step(election.Refused{Peer: id})
		case to.id == id && !to.frozen && !s.cut[n.i][to.i] && !s.cut[to.i][n.i]:
			c.open, c.heard, c.took = true, n.local(), heartbeat.LogPos{}
			if to.c.reigns && to.c.member[n.i].listed {
				to.setInSync(&to.c.member[n.i], false)
			}
			to.c.member[n.i] = member{boot: n.boot, id: n.id}
			n.step(election.Stream{Peer: id, Open: true})
		}
	})
}

// breaks: the stream to the master has ended.
func (n *node) breaks() {
	if n.c.open {
		n.c.open = false
		n.step(election.Stream{Peer: n.c.toID})
	}
	n.dial()
}

// watchStream gives a stream up that brings nothing, and dials again.
func (n *node) watchStream() {
	s, c := n.s, &n.c
	if c.to != nil && !c.reigns {
		switch {
		case c.open && n.local()-c.heard > s.socketTimeout():
			n.breaks()
		case !c.open:
			n.dial()
		}
	}
	s.call(n, s.socketTimeout()/2, n.watchStream)
}

// hangUp has the kernel of a node whose process has ended tell those who were
// connected to it.
func (n *node) hangUp() {
	for _, o := range n.s.nodes {
		if o != n && o.up && o.c.to == n && o.c.open && !n.s.cut[n.i][o.i] {
			n.s.call(o, n.s.net.Min+n.s.upTo(n.s.net.Max-n.s.net.Min), func() {
				if o.c.to == n {
					o.breaks()
				}
			})
		}
	}
}
