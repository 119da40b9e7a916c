package cache

import (
	"context"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// An amendment replaces the value of an entry, but keeps its age, its expiry and its place in the order of eviction.

// Amender is for package mirror. Programs cannot use it, because its type is internal.
func (n *Named) Amender() cachetypes.Amender { return amender{n} }

// amender keeps the methods of [cachetypes.Amender] out of the public API of Named.
type amender struct{ *Named }

// CountsAsMessage implements [cachetypes.Amender].
func (n amender) CountsAsMessage(key string) bool {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()

	e := n.table().peek(key)
	return e != nil && (e.inFlight || e.isMessage)
}

// Amend implements [cachetypes.Amender].
func (n amender) Amend(id string, value []byte) bool {
	c := &n.cache.master
	c.mu.Lock()
	defer c.mu.Unlock()

	t := n.table()
	e := t.peek(t.messageKey(id))
	if len(value) > MaxValue || !c.mayAmend(t, e) {
		return false
	}

	c.amendAndLog(t, e, value)
	c.wakeReaders()
	return true
}

// MayDelay implements [cachetypes.Amender].
func (n amender) MayDelay(id string, growth int) bool {
	c := &n.cache.master
	c.mu.Lock()
	defer c.mu.Unlock()

	t := n.table()
	e := t.peek(t.messageKey(id))
	delays := c.rule.needsDisk && n.name == DefaultName
	if !delays || !c.mayAmend(t, e) || !e.inFlight {
		return false
	}

	request := roomRequest{key: e.key(), size: len(e.value()) + growth, isMessage: t.mayHoldMessages()}
	return t.checkRoom(c, request) == nil
}

// SetDelayedWriter implements [cachetypes.Amender].
func (n amender) SetDelayedWriter(write func()) {
	if n.name == DefaultName {
		n.cache.delayedWriter.Store(&write)
	}
}

// WriteDelayed implements [cachetypes.Amender].
func (n amender) WriteDelayed() {
	if write := n.cache.delayedWriter.Load(); write != nil {
		(*write)()
	}
}

// Write implements [cachetypes.Amender].
func (n amender) Write(ctx context.Context, key string, value []byte, inFlight bool) (Pos, error) {
	at, _, err := n.write(ctx, &putRequest{key: key, value: value, inFlight: inFlight})
	return at, err
}

// Discard implements [cachetypes.Amender].
func (n amender) Discard(key string) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()               // With an ended context, the removal does not wait for slaves.
	_ = n.remove(ctx, key) // An entry that stays is evicted later.
}

// mayAmend reports whether this instance may amend an entry, which can be nil.
func (c *master) mayAmend(t *table, e *entry) bool {
	replicates := c.writable && t.declaredInLog && !t.partlyReplicated
	return replicates && e != nil && c.hiddenWrites.committedVersion(t, e.key()) == nil
}

// amendAndLog logs and stores an amendment.
func (c *master) amendAndLog(t *table, e *entry, value []byte) {
	r := e.putRecord(t.cacheIndex)
	r.Op = oplog.OpUpdate
	r.Flags |= oplog.FlagAmends
	r.Value = value

	c.local.saveDigests(c.local.log.Last())
	t.amend(e, value, c.local.log.Append(&r))
}
