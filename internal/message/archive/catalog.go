package archive

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// A workflow declares for how long its deliveries are remembered, and the archive stores that in an entry, called a
// promise. These constants limit the number of promises, and of the entries that record losses, because neither kind is
// ever evicted.
const (
	// maxWorkflows also limits those that get DefaultTime, because a program may use a new name for each message.
	maxWorkflows = 1024
	// maxPromises is how many different times for remembering its deliveries a workflow can have at once.
	maxPromises = 8
)

// promiseGraceTime is for how long, in ms, the entry with a workflow's retention time (profiler.Remember) stays after
// the last delivery that it covers was forgotten. Without that entry, the eviction of a record that is younger than
// this would cause the advice to declare a retention time, which the workflow has done.
const promiseGraceTime = int64(time.Hour / time.Millisecond)

// Catalog is the index and the summary that a copy of the cache derives from the entries of its archive.
type Catalog struct {
	Index
	workflows map[string]*workflow
	// hasUnloggedLoss is false only if no workflow has a loss that is still to be written to the log.
	hasUnloggedLoss bool
}

// workflow is the part of a Catalog about one workflow. It exists while the workflow has entries.
type workflow struct {
	entries  int
	promises []promise

	// loss is the last loss of deliveries before their time that the archive has an entry for. unloggedLoss is a later
	// one, which this copy has not written to the log yet.
	loss, unloggedLoss Loss

	// ids and memory are the sums over the segments, including their part of the index.
	ids, memory int64

	// throughput counts the deliveries that have ended while this copy was the master's.
	throughput rateMeter
}

// NewCatalog returns the catalog of an empty archive.
func NewCatalog() *Catalog { return &Catalog{workflows: map[string]*workflow{}} }

// Add adds an entry of the archive to the catalog. The entry is a workflow's retention time (a promise), a note about
// deliveries that were dropped too early (a loss), or a segment of ids. To replace an entry, call Add with the new one,
// and then [Catalog.Remove] with the old one.
func (c *Catalog) Add(e Entry) {
	if name, p, ok := parsePromise(e); ok {
		w := c.countEntries(name, 1)
		if p.keptFor == 0 { // An operator has written the promise.
			p.keptFor = w.keptFor(p.declaredAt)
		}
		w.promises = append(w.promises, p)
	} else if name, loss, ok := parseLoss(e); ok {
		w := c.countEntries(name, 1)
		w.loss = loss
		if loss.includes(w.unloggedLoss) {
			w.unloggedLoss = Loss{}
		}
	} else if s := Parse(e.Value); s.Workflow != nil {
		w := c.countEntries(string(s.Workflow), 1)
		w.ids += int64(s.Len())
		w.memory += e.Memory + indexMemory(s.Len())
		c.add(e.Number, s)
	}
}

// Remove undoes Add. replaced says that the key has a new entry. Remove reports whether other entries may now expire
// earlier.
func (c *Catalog) Remove(e Entry, replaced bool) (shortens bool) {
	if name, p, ok := parsePromise(e); ok {
		w := c.countEntries(name, -1)
		// If the promise was replaced, its replacement comes later in the list.
		i := slices.IndexFunc(w.promises, func(o promise) bool { return o.key == p.key })
		w.promises = slices.Delete(w.promises, i, i+1)
		return !replaced
	}

	if name, _, ok := parseLoss(e); ok {
		w := c.countEntries(name, -1)
		if !replaced {
			w.loss = Loss{}
		}
	} else if s := Parse(e.Value); s.Workflow != nil {
		w := c.countEntries(string(s.Workflow), -1)
		w.ids -= int64(s.Len())
		w.memory -= e.Memory + indexMemory(s.Len())
		c.remove(e.Number, s)
	}

	return false
}

// countEntries adds change to the number of a workflow's entries, and returns the workflow. The catalog lists a
// workflow only while it has entries.
func (c *Catalog) countEntries(name string, change int) *workflow {
	w := c.workflows[name]
	if w == nil {
		w = new(workflow)
		c.workflows[strings.Clone(name)] = w
	}

	w.entries += change
	if w.entries == 0 {
		delete(c.workflows, name)
	}
	return w
}

// allPromises returns the times for which w has asked to have its deliveries remembered. w may be nil.
func (w *workflow) allPromises() []promise {
	if w == nil {
		return nil
	}
	return w.promises
}

// promisedUntil returns the time until which w needs a record that was written at writtenAt, or math.MinInt64.
func (w *workflow) promisedUntil(writtenAt int64) int64 {
	until := int64(math.MinInt64)
	for _, p := range w.allPromises() {
		until = max(until, p.keepsUntil(writtenAt))
	}
	return until
}

// covers reports whether a promise of w applies to a record that was written at writtenAt. Its time may be over by now.
func (w *workflow) covers(writtenAt int64) bool {
	return slices.ContainsFunc(w.allPromises(), func(p promise) bool { return writtenAt <= p.lastCoveredEnd() })
}

// neededUntil returns until when a record has to be kept. If no promise covers the record, the parameter otherwise is
// the least time for which it is kept, in milliseconds.
func (w *workflow) neededUntil(writtenAt, otherwise int64) int64 {
	until := w.promisedUntil(writtenAt)
	if !w.covers(writtenAt) {
		until = max(until, writtenAt+otherwise)
	}
	return until
}

// Retention says until when the id of a record has to be remembered.
type Retention struct {
	Until int64
	// IsDefault says that no promise needs the id for that long.
	IsDefault bool
}

// RetentionOf returns the retention of a workflow's record that was written at writtenAt. Unless a promise covers the
// record, its id is free at expiresAt. ok is false if the catalog has no room for the workflow. c may be nil, which
// stands for an empty archive.
func (c *Catalog) RetentionOf(name []byte, writtenAt, expiresAt int64) (_ Retention, ok bool) {
	var w *workflow
	if c != nil {
		w = c.workflows[string(name)]
		if w == nil && len(c.workflows) >= maxWorkflows {
			return Retention{}, false
		}
	}

	until := w.neededUntil(writtenAt, min(DefaultTime.Milliseconds(), expiresAt-writtenAt))
	return Retention{Until: until, IsDefault: until > w.promisedUntil(writtenAt)}, true
}

// HasPromise reports whether a workflow has declared a retention time (profiler.Remember).
func (c *Catalog) HasPromise(workflow []byte) bool {
	return len(c.workflows[string(workflow)].allPromises()) > 0
}

// countPromising returns how many workflows have a promise.
func (c *Catalog) countPromising() (n int) {
	for _, w := range c.workflows {
		if len(w.promises) > 0 {
			n++
		}
	}
	return n
}

// spareMemory returns the memory of the workflows without a promise, which they have to yield to the others.
func (c *Catalog) spareMemory() (memory int64) {
	for _, w := range c.workflows {
		if len(w.promises) == 0 {
			memory += w.memory
		}
	}
	return memory
}

// IsMixed reports whether the ids of workflows without a promise compete for memory with a workflow that has one.
func (c *Catalog) IsMixed() bool { return c.spareMemory() > 0 && c.countPromising() > 0 }

// PromisedBefore reports whether the workflow has a retention time (profiler.Remember) that was last declared or
// renewed before the time at.
func (c *Catalog) PromisedBefore(workflow []byte, at int64) bool {
	earlier := func(p promise) bool { return p.declaredAt < at }
	return slices.ContainsFunc(c.workflows[string(workflow)].allPromises(), earlier)
}

// ExpiresAt returns when an entry expires. An entry of an unknown format never expires, because a later release may
// need it.
func (c *Catalog) ExpiresAt(e Entry) int64 {
	if _, p, ok := parsePromise(e); ok {
		return p.lastCoveredEnd() + p.keepTime + promiseGraceTime
	}
	// The entry about deliveries that were dropped too early stays for at least promiseGraceTime, because an import may
	// bring it before the entry with the workflow's retention time.
	if name, _, ok := parseLoss(e); ok {
		needed := c.workflows[name].neededUntil(e.WrittenAt, DefaultTime.Milliseconds())
		return max(e.WrittenAt+promiseGraceTime, needed)
	}

	s := Parse(e.Value)
	if s.Workflow == nil {
		return math.MaxInt64
	}
	return c.workflows[string(s.Workflow)].neededUntil(e.WrittenAt, s.Keep)
}

// Renewal is what a master has to write to declare or renew the time for which a workflow's deliveries are remembered.
// Its fields are empty if there is nothing to do.
type Renewal struct {
	Put Entry
	// Remove is the key of a promise that Put makes superfluous.
	Remove string
}

// Renew returns what the master has to write when the workflow with this name declares the retention time d; see
// [Store].Promise. recorded is the time, back from now, for which the cache still has all records.
//
// Each retention time has its own entry, a promise. A shorter time is written beside a longer one, so that it applies
// when an operator removes the longer one.
func (c *Catalog) Renew(name string, d time.Duration, now, recorded int64) (r Renewal, _ error) {
	w := c.workflows[name]
	made := w.allPromises()
	ms := d.Milliseconds()

	byTime := func(a, b promise) int { return cmp.Compare(a.keepTime, b.keepTime) }
	var p promise
	switch i := slices.IndexFunc(made, func(p promise) bool { return p.keepTime == ms }); {
	case i >= 0:
		p = made[i]
	case d == 0 && len(made) == 0:
		return r, nil
	case d == 0:
		p = slices.MaxFunc(made, func(a, b promise) int { return cmp.Compare(a.declaredAt, b.declaredAt) })
	case len(made) == 0 && c.countPromising() >= maxWorkflows:
		return r, fmt.Errorf("%d other workflows have it, which is the limit", maxWorkflows)
	// The workflow has all the promises that it may have, so the longest one is renewed instead, or is replaced if d is
	// longer still.
	case len(made) >= maxPromises:
		p = slices.MaxFunc(made, byTime)
		if p.keepTime < ms {
			r.Remove = p.key
			p = promise{}
		}
	}

	// Create the promise if it is new. An existing one is written again only once in its renewal period.
	if p.key == "" {
		p = promise{key: promisePrefix + msToDuration(ms).String() + "/" + name, keepTime: ms}
	} else if now <= p.declaredAt+p.renewalPeriod() {
		return r, nil
	}

	p.declaredAt = now
	p.keptFor = max(recorded, w.keptFor(now))
	r.Put = p.entry()
	return r, nil
}

// CountEnded counts ended deliveries of a workflow that the catalog lists, for the forecast of its memory.
func (c *Catalog) CountEnded(name string, n int, now int64) {
	if w := c.workflows[name]; w != nil && n > 0 {
		w.throughput.add(now, int64(n))
	}
}

// NoteLoss records that this copy of the cache has dropped deliveries of a workflow before their time.
// [Catalog.TakeLosses] later returns the entry that reports this in the log.
func (c *Catalog) NoteLoss(workflow []byte, l Loss) {
	if w := c.workflows[string(workflow)]; w != nil && !w.newestLoss().includes(l) {
		w.unloggedLoss = l
		c.hasUnloggedLoss = true
	}
}

// TakeLosses returns the entries with which a master reports the deliveries that were dropped before their time, as far
// as the log does not have that yet. Each loss is returned once. self is the master's name, which is used for a loss
// that names no machine.
func (c *Catalog) TakeLosses(now int64, self string) (notes []Entry) {
	if !c.hasUnloggedLoss {
		return nil
	}

	for name, w := range c.workflows {
		if l := w.unloggedLoss; w.breaksPromise(l, now) {
			l.Machines = cmp.Or(l.Machines, self)
			notes = append(notes, l.entry(name))
		}
		w.unloggedLoss = Loss{}
	}

	c.hasUnloggedLoss = false
	return notes
}

func (w *workflow) newestLoss() Loss { return cmp.Or(w.unloggedLoss, w.loss) }

// breaksPromise reports whether the loss l has dropped deliveries that the workflow still needs, because their
// retention time is not over.
func (w *workflow) breaksPromise(l Loss, now int64) bool {
	return l.Cause != "" && w.neededUntil(l.EndedAt, DefaultTime.Milliseconds()) > now
}

// keptFor returns the time, back from now, for which all deliveries of w are still remembered. w may be nil.
func (w *workflow) keptFor(now int64) (kept int64) {
	for _, p := range w.allPromises() {
		if p.keepsUntil(now) > now {
			kept = max(kept, min(p.keepTime, p.keptFor+now-p.declaredAt))
		}
	}

	return w.limitByLoss(kept, now)
}

// limitByLoss shortens the time kept, back from now, so that it ends at the newest loss. w may be nil.
func (w *workflow) limitByLoss(kept, now int64) int64 {
	if w != nil && w.newestLoss().Cause != "" {
		kept = min(kept, now-w.newestLoss().EndedAt)
	}
	return max(0, kept)
}
