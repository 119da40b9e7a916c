package cachetest

import (
	"bytes"
	"fmt"
	"slices"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/cache"
)

// Check replays the log up to the position of each copy, and compares the result with the copy's entries.
// It first waits until all goroutines are blocked, so that nothing changes meanwhile.
func (l *Lab) Check() {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Count["checks"]++
	for _, i := range l.Alive() {
		l.checkCopy(i)
	}
}

func (l *Lab) checkCopy(i *Instance) {
	status := i.Cache.Status()
	now := point{l.terms[status.Reign], status.Pos.N}
	was := i.at
	i.at = now
	if now.r == nil && (status.Reign != cache.Reign{} || now.n > 0) {
		l.failLocked("%s is at record %d of term %v, which never was", i.Name, now.n, status.Reign)
		return
	}
	if was.r != nil && now.r != was.r && (now.r == nil || was.r.of.Epoch > now.r.of.Epoch) {
		l.failLocked("%s was at %v and is at %v, an older term", i.Name, was, now)
	}
	if p := i.vowed; now.r == was.r && now.n > was.n && now.r != nil && outranks(p, now.r.of) && !i.mayTake(p, now) {
		l.failLocked("%s was promised to term %d/%.2x at %v, and went on to %v", i.Name, p.Epoch, p.Instance[:2], was,
			now)
	}
	i.promise(status.Reign) // with records of a term, a copy refuses masters of older terms
	i.vowed = i.promised
	if !now.whole() {
		l.Count["copies not checked"]++
		i.shadow = content{}
		return
	}
	for _, s := range i.between {
		if p := (point{l.terms[s.Reign], s.Pos.N}); p.r != nil && p.whole() && !now.contains(p) {
			l.move(i, was, p)
			was = p
		}
	}
	i.between = nil
	l.move(i, was, now)
	l.Count["copies checked"]++
	if (now == was || raced) && l.Count["checks"]%8 != 0 {
		return // every eighth check compares the entries in any case
	}
	for _, spec := range l.cfg.Caches {
		named, err := i.Cache.Named(spec.Name)
		if err != nil && len(i.shadow[spec.Name]) == 0 {
			continue // this instance does not have the cache, and need not have it
		}
		if err != nil {
			l.failLocked("%s: %v", i.Name, err)
			return
		}
		if d := differ(named, i.shadow[spec.Name]); d != "" {
			l.failLocked("%s at %v: cache %s: %s", i.Name, now, spec.Name, d)
			return
		}
	}
}

// move updates i.shadow, the entries that an instance should have, from one position to the next.
func (l *Lab) move(i *Instance, was, now point) {
	var err error
	if now.contains(was) && was.whole() {
		i.shadow, err = advance(i.shadow, was.n, now)
	} else {
		if now.r == was.r {
			l.failLocked("%s was at %v and is at %v", i.Name, was, now)
		}
		l.cutOff(i, was, now)
		i.shadow, err = now.content()
	}
	if err != nil {
		l.failLocked("%s at %v: %v", i.Name, now, err)
	}
}

// mayTake reports whether an instance that has promised to follow a term may still accept the records of an
// older term up to a position. It may do so during its own barrier, and while it catches up with the master
// of the promised term or of a newer one.
func (i *Instance) mayTake(promised cache.Reign, to point) bool {
	return i.pulls || promised.Instance == to.r.of.Instance || promised.Instance == i.ID || i.promised.Instance == i.ID ||
		i.followed != nil && !outranks(promised, i.followed.of) && point{i.followed, ^uint64(0)}.contains(to)
}

// cutOff notes which entries an instance loses when it changes to another log: they have to become orphans.
// An earlier loss no longer counts if the log that the instance leaves had dealt with it.
func (l *Lab) cutOff(i *Instance, was, now point) {
	for n := range l.expect {
		if o := &l.expect[n]; o.in == i && !o.over {
			o.over = l.ended(was, o)
		}
	}
	common := fork(was, now)
	l.Count["forks"]++
	l.logLocked("%s: its log is cut back from %v to record %d, and goes on to %v", i.Name, was, common, now)
	for name, table := range i.shadow {
		for key, it := range table {
			if it.n > common {
				l.expect = append(l.expect, orphan{in: i, cache: name, key: key, wrote: was.wrote(it.n), item: it})
			}
		}
	}
}

// Final checks the orphans, the number of entries and the acknowledged puts after all faults have ended.
func (l *Lab) Final() {
	m := l.Master()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, spec := range l.cfg.Caches {
		var want string
		for _, i := range append([]*Instance{m}, l.Alive()...) {
			named, err := i.Cache.Named(spec.Name)
			if err != nil {
				l.failLocked("%s: %v", i.Name, err)
				return
			}
			all := named.Orphans()
			l.checkDrops(i, spec.Name, all)
			got := orphanText(all)
			if i == m {
				want = got
				l.checkOrphans(m, spec.Name, all)
			} else if got != want {
				l.failLocked("cache %s: the orphans of %s are\n%s\nthose of the master, %s,\n%s", spec.Name, i.Name, got, m.Name, want)
			}
		}
		if n := m.finished(spec.Name); spec.MaxEntries > 0 && n > spec.MaxEntries {
			l.failLocked("cache %s: %d finished entries, at most %d", spec.Name, n, spec.MaxEntries)
		}
	}
	l.checkAcked(m)
	l.checkApplied()
	l.checkOrders(m)
}

func orphanText(all []cache.Entry) string {
	var lines []string
	for i := range all {
		e := &all[i]
		lines = append(lines, fmt.Sprintf("%s %d %.4x %d %v %s", e.Key, e.Orphan.Epoch, e.From[:2], e.Orphan.N, e.InFlight, brief(e.Value)))
	}
	slices.Sort(lines)
	var b bytes.Buffer
	for _, line := range lines {
		fmt.Fprintln(&b, line)
	}
	return b.String()
}

// finished returns how many entries are not in flight.
func (i *Instance) finished(name string) int {
	n := 0
	for _, it := range i.shadow[name] {
		if !it.inFlight {
			n++
		}
	}
	return n
}

// onlyListed counts the warnings of masters that list diverged work as finished, because it may have been evicted.
const onlyListed = "diverged, and only listed"

// checkOrphans checks that the master has an orphan for each entry that a living instance has lost.
func (l *Lab) checkOrphans(m *Instance, name string, have []cache.Entry) {
	if name == cache.DefaultName {
		return // checkOrders has the rules for these
	}
	if !m.at.whole() {
		return // the records that the lab has missed may have settled any orphan
	}
	for _, o := range l.expect {
		if o.in.dead || o.over || o.cache != name || l.dropped[name+"/"+o.key] || l.ended(m.at, &o) {
			continue
		}
		if now := m.shadow[name][o.key]; now.inFlight && bytes.Equal(now.value, o.value) {
			continue // both masters had the entry from an older one, in the same state
		}
		l.Count["orphans expected"]++
		kept := slices.ContainsFunc(have, func(e cache.Entry) bool {
			stateFits := e.InFlight == o.inFlight || o.inFlight && l.Count[onlyListed] > 0
			return e.Key == o.key && e.From == o.wrote.of.Instance && e.Orphan.Epoch == o.wrote.of.Epoch &&
				(e.Orphan.N > o.n || e.Orphan.N == o.n && bytes.Equal(e.Value, o.value) && stateFits)
		})
		if now, ok := m.shadow[name][o.key]; !kept && o.inFlight && ok && bytes.Equal(now.value, o.value) {
			kept = true // the log that was cut off had put the same entry in flight again
		}
		if !kept && !l.isReplaced(&o) {
			l.failLocked("cache %s: %q = %s, record %v of %s, was cut off and is no orphan", name, o.key, brief(o.value), point{o.wrote, o.n}, o.in.Name)
		}
	}
}

// ended reports whether the log up to p needs no orphan for a lost entry: it has the entry itself, has put
// the entry in flight again, or has settled it. If several versions of an entry were lost, a later one counts
// for the earlier ones.
func (l *Lab) ended(p point, o *orphan) bool {
	return slices.ContainsFunc(l.expect, func(x orphan) bool {
		if x.cache != o.cache || x.key != o.key || x.wrote != o.wrote || x.n < o.n {
			return false
		}
		op := l.ops[string(x.value)]
		wasWritten := op != nil && op.wrote != nil
		if wasWritten && !x.inFlight && p.contains(point{op.wrote, op.n}) {
			return true // Another master had only applied a write that this log has itself.
		}
		return p.contains(point{x.wrote, x.n}) || op != nil && slices.ContainsFunc(op.again, p.contains) || p.settled(&x)
	})
}

// settled reports whether the log up to p has finished the orphan's key since the two logs parted. If the
// orphan was not in flight, that counts only if the orphan was already in the log, beside an entry in flight.
func (p point) settled(o *orphan) bool {
	common, there, flying := fork(p, point{o.wrote, o.n}), o.inFlight, false
	for _, q := range p.chain(0) {
		for _, ch := range q.r.records {
			switch {
			case ch.N > q.n || ch.Cache != o.cache || ch.Key != o.key:
			case ch.Op == cache.OpOrphan:
				there = there || bytes.Equal(ch.Value, o.value)
			case there && (flying || o.inFlight) && !ch.InFlight && ch.N > common:
				return true
			default:
				flying = ch.InFlight
			}
		}
	}
	return false
}

// checkAcked checks that each put which returned nil was written, and that the master still has the
// synchronous ones, unless their loss was allowed and reported.
func (l *Lab) checkAcked(m *Instance) {
	for value, op := range l.ops {
		switch {
		case op.returned && op.wrote == nil && m.at.whole() && l.Count["holes"] == 0:
			l.failLocked("%q = %s returned nil on %s and was never written", op.key, brief([]byte(value)), op.in.Name)
		case !op.acked || op.wrote == nil:
			continue
		}
		l.Count["synchronous puts"]++
		at := point{op.wrote, op.n}
		for _, h := range op.holders {
			if h.at.Epoch == op.wrote.of.Epoch && h.at.N < op.n {
				l.failLocked("%q = %s, record %v, returned nil on %s at %v (alone %v) while %s, in sync, was at %v", op.key, brief([]byte(value)), at, op.in.Name, op.at, op.alone, h.in.Name, h.at)
			}
		}
		if m.at.contains(at) || slices.ContainsFunc(op.again, m.at.contains) {
			continue
		}
		l.Count["synchronous puts lost"]++
		switch {
		case op.alone:
			l.Count["lost, with an event: no slave was in sync"]++
		case l.isOrphan(m, op, value):
			l.Count["lost, and kept as an orphan"]++
		case l.told(cache.EventLost):
			l.Count["lost, with an event"]++
		case unsure(m.at, at):
			l.Count["lost, and the next master knew that it may lack something"]++
		case l.superseded(op), m.at.settled(&orphan{cache: op.cache, key: op.key, wrote: op.wrote, item: item{n: op.n, inFlight: true}}):
			l.Count["lost, but written over on its own branch"]++
		default:
			l.failLocked("%q = %s, record %v, returned nil on %s at %v, with %d in sync, and is lost in silence", op.key, brief([]byte(value)), at, op.in.Name, op.at, len(op.holders))
		}
	}
}

func (l *Lab) isOrphan(m *Instance, op *operation, value string) bool {
	named, err := m.Cache.Named(op.cache)
	return err == nil && slices.ContainsFunc(named.Orphans(), func(e cache.Entry) bool {
		return e.Key == op.key && string(e.Value) == value
	})
}

func (l *Lab) told(t cache.EventType) bool {
	return slices.ContainsFunc(l.all, func(i *Instance) bool { return i.events[t] > 0 })
}

// unsure reports whether a master that began without the lost record knew that its copy might be incomplete.
func unsure(now, lost point) bool {
	for r := now.r; r != nil && !(point{r.parent, r.base}).contains(lost); r = r.parent {
		if r.unsure {
			return true
		}
	}
	return false
}

// superseded reports whether the master that wrote an entry changed the same key again in that term.
func (l *Lab) superseded(op *operation) bool {
	return slices.ContainsFunc(op.wrote.records, func(ch cache.Change) bool {
		return ch.N > op.n && ch.Key == op.key && ch.Cache == op.cache && ch.Op != cache.OpOrphan
	})
}
