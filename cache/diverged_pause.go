package cache

import (
	"sync/atomic"
	"time"
)

// Without a quorum, another master may have newer versions of this master's messages and runs. An attempt on a stale
// version would repeat what the other master has done. So the owners begin no attempt from the moment that this master
// knows of the other one, until that one's work has arrived. That time is the pause. See PROTOCOL.md §10.4.

// pauses has the terms of other masters for whose work this master waits or has waited. Each term causes only one
// pause, so that a peer which never delivers its work cannot stop this master again and again.
type pauses struct {
	byTerm map[Reign]*awaitedWork
	open   int // how many of them have not ended
	// phase grows when the first pause begins, and when the last one ends. It is read without the cache's mutex.
	phase atomic.Uint64
}

// awaitedWork is the work of one term of another master.
type awaitedWork struct {
	from    InstanceID
	timeout *time.Timer // ends the pause if nothing arrives; nil once the pause has ended
}

// workOffer is the part of a hello that says which work the sender may have for the master.
type workOffer struct {
	LastWork uint64 // the number of the last record in the sender's log that may stand for work
	Pending  Reign  // the newest term of the diverged entries that the sender still has to send, or zero
}

// termBehind returns the term of the work that a slave has beyond the record fork, or zero if it has none.
func (h *hello) termBehind(fork uint64) Reign {
	switch {
	case h.noCopy:
		return Reign{}
	case h.work.LastWork > fork:
		return termAt(h.history, h.lastRecord)
	}
	return h.work.Pending
}

// workToOffer returns the workOffer of this instance as a slave. It is zero with a quorum.
func (c *Cache) workToOffer() (offer workOffer) {
	if c.rule.needsQuorum {
		return offer
	}

	offer.LastWork = c.lastWorkPos().N
	for _, o := range c.pendingDiverged {
		if o.term.Outranks(offer.Pending) {
			offer.Pending = o.term
		}
	}
	return offer
}

// lastWorkPos returns the position of the last record that may stand for work. Only the process that has written a
// record knows whether it does, so all records of other processes count.
func (c *master) lastWorkPos() Pos {
	if c.local.lastTerm().Instance != c.cfg.Instance {
		return c.local.pos()
	}

	n := c.lastWork.Load()
	return Pos{Epoch: c.local.termAt(n).Epoch, N: n}
}

// noteWork notes that a program's write stands for work, unless it is local or the bookkeeping of package ha.
func (n *Named) noteWork(at Pos) {
	if at.N > 0 && !n.cache.isInternal(n.name) {
		n.cache.lastWork.Store(at.N)
	}
}

// NoteWork implements [cachetypes.Amender].
func (n amender) NoteWork(at Pos) { n.noteWork(at) }

// AwaitWorkOf implements [cachetypes.Amender].
func (n amender) AwaitWorkOf(master InstanceID, epoch uint64) {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()
	n.cache.beginPause(master, Reign{Epoch: epoch, Instance: master})
}

// PausePhase implements [cachetypes.Amender].
func (n amender) PausePhase() uint64 { return n.cache.pauses.phase.Load() }

// pauseAtHello begins or ends the pause for a slave that has connected. Its log leaves this one after the record fork.
func (c *master) pauseAtHello(h *hello, fork uint64) {
	if term := h.termBehind(fork); term == (Reign{}) {
		c.endPausesFor(h.instance)
	} else {
		c.beginPause(h.instance, term)
		c.extendPausesFor(h.instance)
	}
}

// beginPause waits for the work of a term, which the given instance has, unless that term has had its pause.
func (c *master) beginPause(from InstanceID, term Reign) {
	p := &c.pauses
	if known := p.byTerm[term]; known != nil {
		known.from = from // The other master may have been restarted.
		return
	}
	if c.rule.needsQuorum || c.closed {
		return
	}

	work := &awaitedWork{from: from}
	work.timeout = time.AfterFunc(c.cfg.DivergedWait, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		p.end(work)
	})

	p.byTerm[term] = work
	p.open++
	if p.open == 1 {
		p.phase.Add(1)
	}
}

// extendPausesFor notes that a peer has made progress in delivering its work.
func (c *master) extendPausesFor(peer InstanceID) {
	if c.pauses.open == 0 {
		return
	}
	for _, work := range c.pauses.byTerm {
		if work.from == peer && work.timeout != nil {
			work.timeout.Reset(c.cfg.DivergedWait)
		}
	}
}

func (c *master) endPausesFor(peer InstanceID) {
	for _, work := range c.pauses.byTerm {
		if work.from == peer {
			c.pauses.end(work)
		}
	}
}

func (p *pauses) end(work *awaitedWork) {
	if work.timeout == nil {
		return
	}

	work.timeout.Stop()
	work.timeout = nil
	p.open--
	if p.open == 0 {
		p.phase.Add(1)
	}
}

// forget ends all pauses of a master that steps down.
func (p *pauses) forget() {
	for _, work := range p.byTerm {
		p.end(work)
	}
	clear(p.byTerm)
}
