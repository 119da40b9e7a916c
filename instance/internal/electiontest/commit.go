package electiontest

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// This file is the cache's part of a commit by a quorum (PROTOCOL.md §6.9): the disk, which loses what was not
// synced, and the master's count of the acknowledgements.

// volume is what a node's disk has of the cache.
type volume struct {
	log     wlog
	voucher voucher
	relied  bool // see heartbeat.CopyRelied
}

// voucher says why the log on a disk is intact.
type voucher struct {
	valid   bool
	durable bool // the node acknowledged only what was synced; otherwise it has stopped gracefully
	pos     heartbeat.LogPos
}

// tally is the state of a master that commits by a quorum.
type tally struct {
	holders  election.Holders
	first    uint64 // the first record of the term
	from     uint64 // see election.Committed.Complete
	probe    uint64 // the copies lag if they take too long to reach this record
	probedAt time.Duration
	reported election.Committed

	// unlistedAt is the record from which on the master lists no slave as surely in sync. It is 0 while the master
	// lists its slaves.
	unlistedAt uint64
}

// commits reports whether the node commits by a quorum.
func (n *node) commits() bool {
	return n.s.caches() && !n.spec.NoCommits && n.s.sc.Quorum > 0 && n.spec.Quorum >= 0
}

func (n *node) durable() bool { return n.commits() && n.s.sc.Durable && !n.spec.NoCopy }

// load starts the copy from the disk.
func (n *node) load() {
	c, v := &n.c, n.kept.voucher
	c.log = n.kept.log
	pos := c.log.pos()
	c.intact = v.valid && (pos == v.pos || v.durable && v.pos.Less(pos))
	if !n.durable() {
		n.kept.voucher = voucher{}
	}
}

// unload writes the copy to the disk when the node stops gracefully.
func (n *node) unload() {
	if n.s.caches() && n.s.keeps() && !n.diskBad && n.commits() {
		n.store(n.c.log, n.c.intact)
	}
}

func (n *node) store(log wlog, intact bool) {
	n.kept.log = log
	if intact {
		n.kept.voucher = voucher{valid: true, durable: n.durable(), pos: log.pos()}
	}
}

// keep writes the copy to the disk of a node that commits in memory, now and then.
func (n *node) keep() {
	n.kept.log = n.c.log
	n.s.call(n, n.s.sc.Delay/2, n.keep)
}

// sync begins to write what the disk of a durable node lacks. A crash before the end loses all of it.
func (n *node) sync() {
	c, s := &n.c, n.s
	upToDate := n.kept.log.pos() == c.log.pos() && (!c.intact || n.kept.voucher.pos == c.log.pos())
	if !n.durable() || c.syncing || upToDate {
		return
	}
	c.syncing = true
	log, intact := c.log, c.intact
	s.call(n, max(n.diskSlow, s.upTo(s.diskTime())), func() {
		c.syncing = false
		if n.diskBad {
			return
		}
		n.store(log, intact)
		n.tryAck()
		n.sync()
	})
}

// counted returns the last record of the node's log for which its votes count.
func (n *node) counted() uint64 {
	disk := &n.kept.log
	switch {
	case !n.durable() || n.s.sc.Lacks&LackSync != 0:
		return n.c.log.end
	case n.c.log.contains(disk.last(), disk.end):
		return disk.end
	}
	return 0
}

func (n *node) copyFlags() (f heartbeat.CopyFlags) {
	if n.commits() {
		f.Set(n.c.intact, heartbeat.CopyIntact)
		f.Set(n.durable(), heartbeat.CopyDurable)
		f.Set(n.spec.NoCopy, heartbeat.CopyNone)
		f.Set(n.kept.relied, heartbeat.CopyRelied)
	}
	return f
}

// noteReliance records on the simulated disk that publish fences may have relied on this node's copy of the cache.
func (n *node) noteReliance() { n.kept.relied = n.s.sc.Cache == CacheFenced }

func (n *node) setHolders(h election.Holders) {
	n.c.tally.holders = h
	n.c.tally.from = max(n.c.log.end, n.c.tally.first)
}

// ballot is a copy with its votes, and the last record that they count for.
type ballot struct {
	holder
	votes   int
	counted uint64
}

func (n *node) ballots(lent int) []ballot {
	h := &n.c.tally.holders
	list := []ballot{{holder{n, n.boot}, h.Own + lent, n.counted()}}
	for i, m := range n.c.member {
		at := slices.IndexFunc(h.Slaves, func(s election.Holder) bool { return s.Instance == m.id })
		if at >= 0 {
			list = append(list, ballot{holder{n.s.nodes[i], m.boot}, h.Slaves[at].Votes, m.counted})
		}
	}
	return list
}

// keptByQuorum returns the last record that copies with a quorum have, and those copies.
func (n *node) keptByQuorum(lent int) (end uint64, holders []holder) {
	t := &n.c.tally
	all := n.ballots(lent)
	for _, b := range all {
		votes := 0
		var with []holder
		for _, o := range all {
			if o.counted >= b.counted {
				votes += o.votes
				with = append(with, o.holder)
			}
		}
		ownTerm := b.counted >= t.first || n.s.sc.Lacks&LackOwnTerm != 0
		if votes >= t.holders.Quorum && ownTerm && b.counted > end {
			end, holders = b.counted, with
		}
	}
	return end, holders
}

// updateList decides whether the master lists its slaves in sync, or commits by the quorum alone (PROTOCOL.md §10.5).
func (n *node) updateList() {
	inSync, durable := 0, 0
	for i, m := range n.c.member {
		if m.in {
			inSync++
		}
		if m.in && n.s.nodes[i].durable() {
			durable++
		}
	}

	t := &n.c.tally
	switch {
	case !n.durable() || inSync < 2 || durable < inSync:
		t.unlistedAt = 0
	case t.unlistedAt == 0:
		t.unlistedAt = n.c.log.end + 1
	}
}

// keptByTwo returns the last record that is on two disks, if the master commits by the quorum alone. Otherwise it
// returns 0. acked is the last record that all slaves in sync have.
func (n *node) keptByTwo(acked uint64) uint64 {
	t := &n.c.tally
	if t.unlistedAt == 0 || acked < t.unlistedAt || t.holders.Forced {
		return 0
	}

	onDisk := []uint64{n.counted()}
	for _, m := range n.c.member {
		if m.in {
			onDisk = append(onDisk, m.counted)
		}
	}
	slices.Sort(onDisk)
	return onDisk[len(onDisk)-2]
}

// commit acknowledges the records that a quorum has. The slaves in sync need them too, unless the master commits by the
// quorum alone.
func (n *node) commit() {
	c := &n.c
	n.noteReliance()
	end, holders := n.keptByQuorum(c.tally.holders.Lent)
	if c.tally.holders.Forced {
		end, holders = n.counted(), []holder{{n, n.boot}}
	}

	acked := c.log.end
	for _, m := range c.member {
		if m.in {
			acked = min(acked, m.acked)
		}
	}
	end = min(end, acked)

	n.updateList()
	if byQuorum, copies := n.keptByQuorum(0); min(byQuorum, n.keptByTwo(acked)) > end {
		end, holders = min(byQuorum, n.keptByTwo(acked)), copies
	}

	// A caller learns of a commit only while the lease lasts. An asynchronous put waits for none.
	if end > c.acked && n.s.sc.Cache.awaited() && n.guard.Open(n.local()) {
		c.acked = end
		n.s.chk.acked(n, end, holders)
	}
	n.reportCommits()
}

// reportCommits passes a change of election.Committed to the machine.
func (n *node) reportCommits() {
	c, t := &n.c, &n.c.tally
	r := election.Committed{Seq: t.holders.Seq, Lagging: t.reported.Lagging}
	late := n.local()-t.probedAt > n.s.socketTimeout()
	if kept, _ := n.keptByQuorum(0); kept >= t.probe {
		r.Lagging = r.Lagging && late
		t.probe, t.probedAt = c.log.end, n.local()
	} else if late {
		r.Lagging = true
	}
	r.Needed = r.Lagging && n.s.sc.Cache.awaited()
	if n.counted() >= t.from {
		r.Complete = append(r.Complete, n.id)
	}
	for _, m := range c.member {
		if m.counted >= t.from {
			r.Complete = append(r.Complete, m.id)
		}
	}
	was := &t.reported
	if r.Seq != was.Seq || r.Lagging != was.Lagging || !slices.Equal(r.Complete, was.Complete) {
		t.reported = r
		n.s.push(item{at: n.s.now, kind: itemInput, node: n.i, boot: n.boot, input: r})
	}
}
