package cache

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// storeCopy is a copy whose log a test writes record by record.
type storeCopy struct {
	*replica
	t *testing.T
}

// storeConfig returns a configuration with an eternal default cache, after applying the changes that are not nil.
func storeConfig(changes ...func(*Config)) Config {
	cfg := Config{Caches: []Spec{{Name: DefaultName, Eternal: true}}, MaxBytes: lowestMaxBytes, RingBytes: 4 << 20}
	combined(changes...)(&cfg)
	return cfg
}

// termOfEpoch returns the term with this epoch. Each epoch has another master.
func termOfEpoch(epoch uint64) Reign {
	return Reign{Epoch: epoch, Instance: InstanceID{1, byte(epoch)}}
}

// newStoreCopy returns a copy whose log has begun the term of epoch 1, and has declared the configured caches.
func newStoreCopy(t *testing.T, changes ...func(*Config)) storeCopy {
	t.Helper()
	cfg := storeConfig(changes...)
	c := storeCopy{newReplica(&cfg), t}
	c.beginLog(1)
	return c
}

// beginLog logs the first term, and declares the configured caches.
func (c storeCopy) beginLog(epoch uint64) {
	c.t.Helper()
	c.beginTerm(epoch)
	for _, configured := range c.tables {
		c.addCache(configured.spec.Name)
	}
}

// logRecord appends a record to the log, and applies it.
func (c storeCopy) logRecord(rec oplog.Record) {
	c.t.Helper()
	if err := c.applyRecords(rec.Append(nil), 1); err != nil {
		c.t.Fatal(err)
	}
}

func (c storeCopy) beginTerm(epoch uint64) {
	c.t.Helper()
	master := termOfEpoch(epoch).Instance
	c.logRecord(oplog.Record{Op: oplog.OpTerm, Key: master[:], Value: binary.BigEndian.AppendUint64(nil, epoch)})
}

// addCache declares a cache under the next index, and returns its table.
func (c storeCopy) addCache(name string) *table {
	c.t.Helper()
	c.logRecord(oplog.Record{Op: oplog.OpDeclare, Cache: uint8(len(c.tablesByIndex)), Key: []byte(name)})
	return c.tableNamed(name)
}

func (c storeCopy) defaultTable() *table { return c.tableNamed(DefaultName) }

// logWrite logs a put of the key, or an update if the table has it, and returns the entry.
func (c storeCopy) logWrite(x *table, key, value string, writtenAt int64, inFlight bool) *entry {
	c.t.Helper()
	rec := oplog.Record{
		Op:        oplog.OpPut,
		Cache:     x.cacheIndex,
		Flags:     boolByte(inFlight) * oplog.FlagInFlight,
		WrittenAt: writtenAt,
		Key:       []byte(key),
		Value:     []byte(value),
	}
	if x.peek(key) != nil {
		rec.Op = oplog.OpUpdate
	}

	c.logRecord(rec)
	return x.peek(key)
}

// finish writes a finished entry to the default cache, at the time 0.
func (c storeCopy) finish(key, value string) *entry {
	c.t.Helper()
	return c.logWrite(c.defaultTable(), key, value, 0, asFinished)
}

// begin writes an entry in flight to the default cache, at the time 0.
func (c storeCopy) begin(key, value string) *entry {
	c.t.Helper()
	return c.logWrite(c.defaultTable(), key, value, 0, asInFlight)
}

// logOp logs an operation without a value on a key of the default cache.
func (c storeCopy) logOp(op oplog.Op, key string) {
	c.t.Helper()
	c.logRecord(oplog.Record{Op: op, Cache: c.defaultTable().cacheIndex, Key: []byte(key)})
}

// list logs a diverged entry, without merging or reviving it.
func (c storeCopy) list(o *divergedEntry) {
	c.t.Helper()
	c.logRecord(*o.record(c.tableNamed(o.table).cacheIndex))
}

// forgetLog drops all records from memory.
func (c storeCopy) forgetLog() { c.log.Restart(c.log.Last()) }

// storePromiseKey is the key of the promise to remember the ids of the workflow "orders" for an hour.
const storePromiseKey = "remember/1h0m0s/orders"

// addArchive declares the archive, and writes the promise storePromiseKey at the time 0.
func (c storeCopy) addArchive() *table {
	c.t.Helper()
	a := c.addCache(archive.Name)
	c.logWrite(a, storePromiseKey, "0 0", 0, asFinished)
	return a
}

// addSegment writes a segment of the workflow "orders" to the archive.
func (c storeCopy) addSegment(key string, writtenAt int64, hashes ...archive.Hash) *entry {
	c.t.Helper()
	return c.logWrite(c.archive, key, storeSegment(hashes...), writtenAt, asFinished)
}

// storeSegment returns the value of a segment of the workflow "orders".
func storeSegment(hashes ...archive.Hash) string {
	return string(archive.Segment{Workflow: []byte("orders"), Outcome: []byte("done")}.Encode(hashes))
}

// storeKeys returns the sorted keys of a table, separated by spaces.
func storeKeys(x *table) string {
	var keys []string
	for i := range x.slots.highWaterMark {
		if e := x.slots.at(i).entry; e != nil {
			keys = append(keys, e.key())
		}
	}

	slices.Sort(keys)
	return strings.Join(keys, " ")
}

// storeDiverged returns a diverged entry of the default cache. The master of epoch 1 wrote it as record 5, at 100 ms.
func storeDiverged(key, value string, inFlight bool) *divergedEntry {
	return &divergedEntry{
		divergedID:     divergedID{DefaultName, key, termOfEpoch(1)},
		value:          []byte(value),
		originalRecord: 5,
		writtenAt:      100,
		inFlight:       inFlight,
	}
}

// describeDiverged returns the diverged entries as a sorted list of KEY=VALUE, with remarks on their state.
func describeDiverged(all []*divergedEntry) string {
	var texts []string
	for _, o := range all {
		text := o.key + "=" + string(o.value)
		if o.inFlight {
			text += " in flight"
		}
		if o.workCompleted {
			text += " completed"
		}
		texts = append(texts, text)
	}

	slices.Sort(texts)
	return strings.Join(texts, ", ")
}

// listed describes the diverged entries that users see, in all caches.
func (c storeCopy) listed() string {
	var all []*divergedEntry
	for _, x := range c.tables {
		for _, ofKey := range x.diverged {
			all = append(all, ofKey...)
		}
	}
	return describeDiverged(all)
}

// current describes the entry of a key in the default cache.
func (c storeCopy) current(key string) string {
	switch e := c.defaultTable().peek(key); {
	case e == nil:
		return "missing"
	case e.inFlight:
		return string(e.value()) + " in flight"
	default:
		return string(e.value())
	}
}

// storeNoPause is a pause that lets a long loop go on.
func storeNoPause() bool { return true }

// storeGiveUp is a pause that ends a long loop.
func storeGiveUp() bool { return false }

// divergedOfArchive is like storeDiverged, for a finished entry of the archive.
func divergedOfArchive(key, value string) *divergedEntry {
	o := storeDiverged(key, value, asFinished)
	o.table = archive.Name
	return o
}

// evictMessageOf writes a finished message with this time, and evicts it. It needs the configuration
// withWorkflowPrefixes.
func (c storeCopy) evictMessageOf(writtenAt int64) {
	c.t.Helper()
	c.logWrite(c.defaultTable(), "evicted", "orders:done", writtenAt, asFinished)
	c.logOp(oplog.OpEvict, "evicted")
}

// storeTombstone returns a diverged entry that has been dropped.
func storeTombstone(key string) *divergedEntry {
	o := storeDiverged(key, "", asFinished)
	o.dropped = true
	return o
}

// storeHistory returns a history of count terms, whose epochs begin at first.
func storeHistory(first uint64, count int) (terms []termSpan) {
	for i := range uint64(count) {
		terms = append(terms, termSpan{termOfEpoch(first + i), first + i})
	}
	return terms
}
