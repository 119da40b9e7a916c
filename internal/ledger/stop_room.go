package ledger

import "hash/maphash"

// The record of a refused message can evict that of a done message, which would then run again. So a planned stop
// stores such records freely only while the store is less than half full. After that they may use a further tenth of
// its limits, and the remaining refusals are only counted.

// Fill says how full a store is.
type Fill struct {
	// Records counts the finished records. MaxRecords is 0 if only the memory limits them.
	Records, MaxRecords int
	Bytes, MaxBytes     int64
}

// Meter is implemented by a [Store] that evicts records.
type Meter interface{ Fill() Fill }

// reachesOneIn reports whether the records or the bytes have reached the nth part of their limit.
func (f Fill) reachesOneIn(n int) bool {
	return (f.MaxRecords > 0 && n*f.Records >= f.MaxRecords) || int64(n)*f.Bytes >= f.MaxBytes
}

// refusalOverhead is about how many bytes the record of a message takes that a planned stop has refused, besides its id
// and the name of its workflow.
const refusalOverhead = 230

// stopRoom tracks how much of the store is taken by the messages that one planned stop has refused.
type stopRoom struct {
	// extra counts the records that were stored while the store was at least half full.
	extra     Fill
	workflows map[string]*refusedMessages
}

// refusedMessages describes the messages of one workflow that a planned stop has refused.
type refusedMessages struct {
	// lastKept is the key of the last refused message that got a record. SaveUnkept stores in that record how many got
	// none.
	lastKept string
	// unkept has the hashed keys of the refused messages that got no record. It is a set and not a counter, because a
	// source may deliver one message many times.
	unkept map[uint64]struct{}
}

var keySeed = maphash.MakeSeed()

// admitRefusal reports whether the store has room for the record of a message that a planned stop has refused, and
// otherwise counts the message. The first one of each workflow gets a record in any case.
func (l *Ledger) admitRefusal(r *Record) bool {
	meter, evicts := l.store.(Meter)
	if !evicts {
		return true
	}

	room := &l.room.stop
	if room.workflows == nil {
		room.workflows = map[string]*refusedMessages{}
	}

	// Once the store is half full, these records may take only a further tenth of its limits, because they can evict
	// done messages.
	refused := room.workflows[r.Workflow]
	if fill := meter.Fill(); fill.reachesOneIn(2) {
		room.extra.MaxRecords = fill.MaxRecords
		room.extra.MaxBytes = fill.MaxBytes
		if refused != nil && room.extra.reachesOneIn(10) {
			refused.unkept[maphash.String(keySeed, r.Key)] = struct{}{}
			return false
		}
		room.extra.Records++
		room.extra.Bytes += int64(refusalOverhead + 2*(len(r.Key)+len(r.Workflow))) // both are stored twice
	}

	if refused == nil {
		refused = &refusedMessages{unkept: map[uint64]struct{}{}}
		room.workflows[r.Workflow] = refused
	}
	refused.lastKept = r.Key
	return true
}

// SaveUnkept counts, for each workflow, the messages that a planned stop has refused without storing a record. It
// stores the numbers, and returns them. Call it at the end of the stop; the handover then commits them.
func (l *Ledger) SaveUnkept() map[string]int {
	l.store.Lock()
	defer l.store.Unlock()

	counts := map[string]int{}
	for workflow, refused := range l.room.stop.workflows {
		if len(refused.unkept) == 0 {
			continue
		}
		counts[workflow] = len(refused.unkept)
		if r := l.load(refused.lastKept); r.Loose.Refused {
			r.Unkept = uint32(len(refused.unkept))
			_ = l.store.Save(&r) // the caller logs the number too
		}
	}
	l.room.stop.workflows = nil
	return counts
}
