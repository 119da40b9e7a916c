package codec

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// This file converts between an envelope and a record.

// Record decodes the message in the envelope. The record of a run or a note has only its outer fields.
func (m *Envelope) Record() record.Record { return m.recordWith(nil) }

// ReadRecord replaces r by the result of Record, and adds the times of the steps. It overwrites the lists of r, so that
// a walk through all messages allocates little.
func (m *Envelope) ReadRecord(r *record.Record) {
	timings := r.Trace.Timings[:0]
	*r = m.recordWith(r.Effects)
	r.Trace.Timings, r.Trace.Omits = m.appendTimings(timings, r.Effects)
}

// recordWith is like Record, but overwrites the memory of spare with the effects.
func (m *Envelope) recordWith(spare []record.Effect) record.Record {
	r := record.New(m.Kind(), m.ID, m.Workflow, m.Stage())
	r.ID = IDIn(m.ID, m.Workflow, m.Stamp)
	r.Attempts = m.Attempts
	r.Step = m.Step
	r.Failure = FailureOf(m.Error)

	r.Stamp = m.Stamp
	r.Repeated = m.Repeated
	r.DoneBy = m.DoneBy
	r.Diverged = m.Diverged
	r.Instance = m.Instance
	r.Began = m.Started
	r.EncodedStory = m.story

	j, err := parseJournalWith(reader{rest: m.journal}, spare)
	if err != nil {
		m.readReport(&r)
		return r
	}

	r.Journal = j
	if len(m.Payload)+len(m.Digests)+len(m.Parcels) > 0 { // Reported attempts have left these.
		r.Report = &record.Report{Payload: m.Payload, Digests: m.Digests, Parcels: m.Parcels}
	}

	// The next write replaces the steps, so a record without a history gets one that has them.
	if steps := m.otherSteps(&j); len(m.story) == 0 && steps != nil {
		r.Steps = steps
		r.EncodedStory = EncodeStory(new(StoryOf(&r)))
		r.Steps = nil
	}
	return r
}

// StoredRecord is like Record, but the result keeps a copy of the envelope, which a store needs to write it again.
// That copy is on the heap, so a walk through all messages would be much slower with it.
func (m Envelope) StoredRecord() record.Record {
	r := m.Record()
	r.Stored = &m
	r.Trace = m.Trace(r.Effects)
	return r
}

// readReport completes the record of a message that has no readable journal. Such a message was reported, or a master
// of 0.4.0 has rewritten it.
func (m *Envelope) readReport(r *record.Record) {
	if r.Kind == record.Delivery {
		r.Kind = record.Reported
	}

	m.inferJournal(r)
	r.Report = &record.Report{
		Steps:    m.ListedSteps(),
		Payload:  m.Payload,
		Digests:  m.Digests,
		Parcels:  m.Parcels,
		PartOf:   m.PartOf,
		DoubtOf:  m.doubtOf,
		Redone:   m.Redone,
		Stranded: m.stranded,
		Once:     m.once,
	}
	r.Earlier = r.Report.Producers()
}

// inferJournal sets what follows for the journal of r from an envelope that has none.
func (m *Envelope) inferJournal(r *record.Record) {
	r.Open = m.State == InFlight
	if m.Repeats && m.State == InFlight {
		r.Source = record.Repeats
	}
}

// SetRecord copies a record into the envelope from which it was loaded, or into a new one. The caller sets the times,
// the epoch and the instance. The envelope uses *buffer until the next call with the same buffer.
func (m *Envelope) SetRecord(r *record.Record, buffer *[]byte) {
	m.ID = r.Key
	m.Workflow = r.Workflow
	m.Attempts = r.Attempts
	m.Step = r.Step
	m.Stamp = r.Stamp
	m.Repeated = r.AllRepeated()
	m.story = r.EncodedStory
	m.setStage(r.Stage(), r.Error)

	*buffer = (*buffer)[:0]
	if r.Kind == record.Delivery {
		*buffer = appendJournal(*buffer, &r.Journal, r.Stage())
		m.setDelivery(r, *buffer)
	} else {
		m.setReport(r)
	}
	m.Redone = m.Redone && m.State != Done

	m.labelsDropped = r.Trace.LabelsDropped
	journalSize := len(*buffer)
	*buffer = appendTrace(*buffer, r, m.Started)
	if len(*buffer) > journalSize {
		m.trace = (*buffer)[journalSize:]
	}
}

// SetJournal replaces only the journal of a delivery.
func (m *Envelope) SetJournal(r *record.Record) {
	m.journal = appendJournal(nil, &r.Journal, r.Stage())
}

// setDelivery sets the fields that are particular to a delivery.
func (m *Envelope) setDelivery(r *record.Record, journal []byte) {
	m.Private = Private{journal: journal, story: m.story}
	m.FailedStep = ""
	m.PartOf = ""
	m.Repeats = r.Source != "" || (r.Stage().IsInFlight() && r.IsLeftover())
	m.Steps = appendSteps(m.Steps[:0], r)
	if r.Report != nil {
		m.Parcels = r.Report.Parcels
	}
}

// setReport sets the fields that are particular to a reported message or a parcel. These are stored without a journal,
// which is what distinguishes them from a delivery in every release.
func (m *Envelope) setReport(r *record.Record) {
	p := r.Report
	m.Private = Private{doubtOf: p.DoubtOf, stranded: p.Stranded, once: p.Once, story: m.story}
	m.Payload = p.Payload
	m.Digests = p.Digests
	m.Parcels = p.Parcels
	m.PartOf = p.PartOf
	m.Redone = p.Redone
	m.DoneBy = r.DoneBy
	m.Repeats = r.Source != ""

	m.Steps = m.Steps[:0]
	for i, s := range p.Steps {
		order := uint32(i) + 2 // The workflow has the number 1.
		m.Steps = append(m.Steps, Step{s.Name, parseStepKind(s.Kind), stepPhases[s.Outcome], order, s.Attempt})
	}
}

// Load returns the record in the value that a store has under a key. That of a run, a note or a user's entry has only
// its kind and its key, and counts as active, so that no message takes the key for a free one.
func Load(key string, value []byte) record.Record {
	m, err := Decode(value)
	if err == nil && m.IsMessage() {
		return m.StoredRecord()
	}

	kind := record.UsersEntry
	if err == nil {
		kind = m.Kind()
	}
	return record.New(kind, key, "", record.StageActive)
}
