package ledger

import (
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A file that has failed permanently leaves no record in flight, and perhaps none at all. So its consumer counts such
// files in its folder. It leaves out those that the status reports anyway, which only the ledger can list.

// listReported carries out call.Reported. If the answer would be too long, it omits messages that are only in flight.
func (l *Ledger) listReported(workflow string) (a Answer) {
	size := 0
	add := func(key, of string) {
		if of != workflow || size > maxDueBytes {
			return
		}
		id := codec.IDIn(key, of, "")
		size += len(id) + len(`"",`)
		a.Reported = append(a.Reported, id)
	}

	aside, active := l.keysInFlight(workflow)
	for _, key := range aside {
		add(key, workflow)
	}

	for _, end := range l.LooseEnds() {
		add(end.Key, end.Workflow)
	}
	l.VisitDoubts(func(d record.Doubt) { add(d.Key, d.Workflow) })
	for _, key := range active {
		add(key, workflow)
	}
	return a
}

// keysInFlight returns the keys of a workflow's messages that are set aside, and those of its others in flight. It may
// omit those for which an answer has no room.
func (l *Ledger) keysInFlight(workflow string) (aside, active []string) {
	add := func(r *record.Record) {
		if r.IsSetAside() {
			aside = append(aside, r.Key)
		} else {
			active = append(active, r.Key)
		}
	}

	store, hasAgenda := l.store.(Agenda)
	if !hasAgenda {
		for r := range l.store.InFlight(workflow) {
			add(&r)
		}
		return aside, active
	}

	size := 0
	for r := range store.Outlines(workflow) {
		add(r)
		size += len(r.ID) + len(`"",`)
		if size > maxDueBytes {
			break
		}
	}
	return aside, active
}
