package cache

import (
	"os"
	"path/filepath"
	"time"
)

// With a quorum, a copy that has records which the cluster lacks must know whether they were committed: only then is
// something lost. So the master sends its commit point in pings, and each copy notes it in the file "committed". The
// note is a lower bound, on which only a warning depends. See PROTOCOL.md §10.4.

const (
	committedName  = "committed"
	committedEvery = 500 * time.Millisecond // between two writes of the file, and two pings on a busy stream
)

// owesCommitPoint reports whether a ping is due although the stream is busy. A ping has the digest of the last record,
// so it can follow only that one.
func (f *follower) owesCommitPoint() bool {
	caughtUp := f.InStep && f.cursor.n == f.source.log.last
	return f.c.cfg.Quorum && caughtUp && f.c.uptime()-f.pingedAt >= committedEvery
}

// loadCommitPoint reads the note, unless it is about another log than that of r.
func (d *disk) loadCommitPoint(r *replica) {
	v, ok := d.readMark(committedName)
	if n := min(v.Pos.N, r.log.last); ok && r.termAt(n).Epoch == v.Pos.Epoch {
		r.committed = n
	}
}

// storeCommitPoint brings the note up to date. It does not sync, because commits would wait meanwhile. It writes in
// place, so that a power cut leaves an earlier note.
func (d *disk) storeCommitPoint(last bool) {
	c := d.c
	if !c.cfg.Quorum || !last && c.uptime() < d.storedCommitAt+committedEvery {
		return
	}
	c.mu.Lock()
	n := min(c.local.committed, c.storedHere())
	pos := Pos{Epoch: c.local.termAt(n).Epoch, N: n}
	c.mu.Unlock()
	if n == 0 || pos == d.storedCommit {
		return
	}
	d.storedCommitAt = c.uptime()
	file, err := os.OpenFile(filepath.Join(d.dir, committedName), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return // a later call tries again, and the writes of cache.copy report a broken disk
	}
	if _, err := file.Write(posMark{Pos: pos}.marshal()); err == nil {
		d.storedCommit = pos
	}
	_ = file.Close()
}
