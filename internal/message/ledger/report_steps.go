package ledger

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file records the steps of a reported message. What a running producer adds to the record is derived at each
// write, so a start that is withdrawn leaves no trace.

// run is a step of a reported message that is in progress.
type run struct {
	record.Step
	digest, parcel string
	// isRepeat says that the step is a producer that may publish something a second time.
	isRepeat bool
	// furtherStarts counts the repetitions of a producer's start, apart from those that could not be committed.
	furtherStarts int
	// parcelBefore is the record of the parcel before the step has written it, or nil if it has written none.
	parcelBefore *record.Record
}

// ending is the outcome of a step, with the text of its error.
type ending struct {
	outcome call.Outcome
	text    string
}

func (s run) isProducer() bool { return s.Kind == record.Producer }

// publish carries out call.Publish. The caller holds the store's lock.
func (s *Session) publish(r *reservation, c *call.Publish) (Answer, error) {
	l := s.ledger
	p := r.report
	if !isValidName(c.Name) || len(c.Parcel) > call.MaxReported {
		return Answer{}, errBadReport
	}

	if l.refusesProducer(r, c) {
		return Answer{State: Undeclared}, nil
	}
	if !c.Begun {
		p.wasRefused = true
		if a, err := s.renew(r); err != nil || a.State != "" {
			return a, err
		}
	}

	a := Answer{term: r.term, isReport: true, needsSlave: c.OnSlave}
	a.delivery = c.Delivery
	a.publisher = r
	a.run = c.Run
	a.parcel = c.Parcel
	if c.Begun {
		a = Answer{}
	}

	if i := r.indexOfStart(c.Run, c.Parcel); i >= 0 {
		p.running[i].furtherStarts++
		p.wasRefused = false
		a.unsaved = a.publisher
		return a, nil
	}
	if !p.hasRoomFor(c.Name) {
		return Answer{State: Full}, nil
	}

	started := run{Step: record.Step{Name: c.Name, Kind: record.Producer, Run: c.Run}}
	started.digest = record.Cut(c.Digest, delivery.MaxStamp)
	if c.Parcel != r.Key {
		started.parcel = c.Parcel
	}
	if c.Begun {
		r.beginRun(started)
		l.saveSoon(r)
		return a, nil
	}

	isParallel := slices.ContainsFunc(p.running, run.isProducer)
	if !c.Listed {
		started.parcelBefore = l.beginParcel(r.Key, &started)
	}
	r.beginRun(started)

	// Each write contains the whole record, so parallel producers share one write just before their commit.
	if isParallel {
		l.saveSoon(r)
		a.unsaved = r
	} else if err := l.save(r); err != nil {
		l.endRun(r, len(p.running)-1, ending{outcome: call.Withdrawn})
		return Answer{}, err
	}

	p.wasRefused = false
	return a, nil
}

// indexOfStart returns the index of the running producer with this Step.Run and this parcel, or -1.
func (r *reservation) indexOfStart(id, parcel string) int {
	anyParcel := parcel == "" || parcel == r.Key
	return slices.IndexFunc(r.report.running, func(open run) bool {
		hasParcel := anyParcel || open.parcel == parcel
		return open.Run == id && open.isProducer() && hasParcel
	})
}

// withdrawPublish takes back the start of a producer that could not be committed, if its attempt is still in progress.
func (l *Ledger) withdrawPublish(r *reservation, id, parcel string) {
	l.store.Lock()
	defer l.store.Unlock()

	i := r.indexOfStart(id, parcel)
	if l.reservations[r.Key] != r || i < 0 {
		return
	}

	if open := &r.report.running[i]; open.furtherStarts > 0 { // Another start may still let the producer run.
		open.furtherStarts--
		return
	}
	l.endRun(r, i, ending{outcome: call.Withdrawn})
	_ = l.save(r) // The program gets the error of the commit.
}

// hasRoomFor reports whether the record can list a call of this producer. Overlapping calls can share one entry.
func (p *reporting) hasRoomFor(name string) bool {
	if len(p.past)+len(p.running) < maxCalls {
		return true
	}

	names := map[string]bool{}
	for _, open := range p.running {
		if !open.isProducer() {
			continue
		}
		if open.Name == name {
			return true
		}
		names[open.Name] = true
	}
	return len(p.past)+len(names) < maxCalls
}

// beginRun records the start of a step.
func (r *reservation) beginRun(s run) {
	s.Attempt = r.Attempts
	s.isRepeat = s.isProducer() && r.isRepeat(&s)
	r.report.running = append(r.report.running, s)
	r.Step = s.Name
	r.beginTiming(stepKey{run: s.Run}, s.Name, s.Kind)
	r.noteBegin(record.Act{Name: s.Name, IsStep: true, Repeated: s.isRepeat})
}

// isRepeat reports whether a call that begins may publish something a second time. The calls of one attempt publish
// different things, unless one has failed. A call with a parcel repeats only the same parcel, unless the message lists
// none, because it is then unknown what earlier calls have published.
func (r *reservation) isRepeat(started *run) bool {
	p := r.report
	if r.Diverged || p.Redone {
		return true
	}

	ranBefore := func(s record.Step) bool { return s.Name == started.Name && s.Attempt < started.Attempt }
	hasFailed := func(s record.Step) bool { return s.Name == started.Name && s.Outcome == record.Failed }
	hasParcel := func(open run) bool { return open.parcel != "" }
	if started.parcel == "" || (len(p.sent) == 0 && !slices.ContainsFunc(p.running, hasParcel)) {
		return slices.ContainsFunc(p.past, ranBefore) || slices.ContainsFunc(p.past, hasFailed)
	}

	// The record does not say which producer has sent which parcel, so each earlier one may have sent all.
	if slices.Contains(p.sent, parcel{id: started.parcel}) && slices.ContainsFunc(p.past, ranBefore) {
		return true
	}
	sendsIt := func(open run) bool { return open.parcel == started.parcel && open.Name == started.Name }
	return slices.Contains(p.sent, parcel{started.parcel, started.Name}) || slices.ContainsFunc(p.running, sendsIt)
}

// endRuns ends the step with this Step.Run. A producer may have begun several parcels under it.
func (l *Ledger) endRuns(r *reservation, id string, end ending) {
	for i := 0; i < len(r.report.running); {
		if r.report.running[i].Run == id {
			l.endRun(r, i, end)
		} else {
			i++
		}
	}
}

// endRun records the end of the running step with the index i. A producer stays listed with its outcome, unless it is
// withdrawn.
func (l *Ledger) endRun(r *reservation, i int, end ending) {
	p := r.report
	ended := p.running[i]
	r.noteRunEnd(&ended, end)
	p.running = slices.Delete(p.running, i, i+1)

	switch {
	case !ended.isProducer():
		return
	case end.outcome == call.Withdrawn:
		p.wasRefused = true
		l.withdrawParcel(r.Key, &ended)
		l.endTiming(r, stepKey{run: ended.Run}, call.Withdrawn, 0)
		return
	case end.outcome == call.Completed && ended.digest != "":
		p.Digests = record.WithName(p.Digests, ended.digest, record.MaxListed)
	}

	listed := record.Step{Name: ended.Name, Kind: record.Producer, Outcome: end.outcome, Attempt: ended.Attempt}
	p.past = append(p.past, listed)
	p.past = record.TrimCalls(p.past, false)
	p.repeated = ended.addIfRepeat(p.repeated)
	if ended.parcel != "" {
		p.noteSent(parcel{ended.parcel, ended.Name})
	}
	if ended.parcelBefore != nil {
		l.settleParcel(ended.parcel, end)
	}
}

// noteRunEnd stores the outcome of a step in the message's history, while the step is still listed as running. Only a
// producer or a failure stays there.
func (r *reservation) noteRunEnd(s *run, end ending) {
	outcome := end.outcome
	if outcome == call.Completed { // Its earlier failures are not the cause of a later one.
		r.failures = slices.DeleteFunc(r.failures, func(f stepFailure) bool { return f.step == s.Name })
	}
	if outcome == call.Completed && !s.isProducer() {
		outcome = call.Withdrawn
	}

	if outcome == call.Failed {
		r.current() // A first attempt has no history so far, and infers it from the record.
		r.Failure = failureOf(end.text)
		r.noteFailure(s.Name, r.Error)
	}
	r.noteEnd(record.Act{Name: s.Name, IsStep: true}, outcome, end.text)
}

// addIfRepeat returns names with the step's producer, if the step is a repeat.
func (s *run) addIfRepeat(names []string) []string {
	if !s.isRepeat || slices.Contains(names, s.Name) {
		return names
	}
	return record.WithName(names, s.Name, record.MaxRepeated)
}

// update derives the lists of the record r from the steps that have ended and those that are running.
func (p *reporting) update(r *record.Record) {
	p.listSteps()
	p.listParcels()

	r.Repeated = p.repeated
	for i := range p.running {
		r.Repeated = p.running[i].addIfRepeat(r.Repeated)
	}

	p.DoubtOf = ""
	if p.doubtOf != "" && record.IsUnsettled(p.Steps) {
		p.DoubtOf = p.doubtOf
	}
}

// listSteps fills p.Steps. If there are too many, overlapping runs of one step share an entry, and the entries that
// leave nothing in doubt make room.
func (p *reporting) listSteps() {
	p.Steps = append(p.Steps[:0], p.past...)
	isCrowded := len(p.past)+len(p.running) > maxCalls
	for i := range p.running {
		s := p.running[i].Step
		s.Run = ""
		if !isCrowded || !slices.Contains(p.Steps[len(p.past):], s) {
			p.Steps = append(p.Steps, s)
		}
	}

	for len(p.Steps) > record.MaxListed {
		i := slices.IndexFunc(p.Steps, func(s record.Step) bool { return s.Kind != record.Producer })
		if i < 0 {
			i = max(0, slices.IndexFunc(p.Steps, func(s record.Step) bool { return s.Outcome == record.Completed }))
		}
		p.Steps = slices.Delete(p.Steps, i, i+1)
	}
}
