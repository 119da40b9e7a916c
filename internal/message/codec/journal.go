package codec

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// These are the bytes of a record.Journal. Numbers are uvarints, and a text is a number and as many bytes.
//
//	flags        1 open, 2 final, 4 resumed, 8 the reply is cut, 16 the source repeats, 32 it is ordered,
//	             64 it has a loose end, 128 an undo is owed, 256 it counts refusals, 512 acknowledged,
//	             1024 conflict, 2048 it has rested, 4096 a cancel was overruled, 8192 it lists inner deliveries
//	crashes      number
//	since        number, ms since 1970 UTC
//	fingerprint, head of the reply, body of the reply: texts
//	earlier      a count, and as many texts
//	effects      a count, and for each:
//	  name       text; empty if it is that of the effect before
//	  id         text
//	  state      number: 0 begun, 1 failed, 2 completed, 3 permanent; plus 4 if it was followed, 8 if it is nested,
//	             16 if it is not, 32 if its outcome is unknown, 64 if it is incomplete, 128 if it was retried
//	  tries      number
//	  result     text
//	loose end    with the flag 64: the text "loose", and a text
//	owed undo    with the flag 128: text
//	unkept       with the flag 256: number
//	rested       with the flag 2048: number, ms
//	cancel       with the flag 4096: the text "overruled", and a number, ms since 1970 UTC
//	refused      with the flag 8192: a count, and for each inner delivery the workflow and the id as texts
//	failures     with the flag 16384: number. The flag 32768 says that the message is set aside.
//	advanced     with the flag 65536: number, ms since 1970 UTC
//	failed inner with the flag 131072: the workflow and the id as texts
//	overflows    with the flag 262144: number, which readers skip. The flag 524288 says that an HTTP handler wrote
//	             no status.
//	orderless    with the flag 1048576: number, which readers skip. The flag 2097152 says that the request
//	             has made an inner delivery.
//	broker       with the flag 4194304: text, the fingerprint of a broker's message. The fingerprint above is then
//	             empty or a placeholder, because 0.14.0 takes a message that has one for a request.
//
// Readers skip further bytes and flags, because later versions may add some.
const (
	flagOpen = 1 << iota
	flagFinal
	flagResumed
	flagCut
	flagRepeats
	flagOrdered
	flagLoose
	flagOwed
	flagUnkept
	flagAcknowledged
	flagConflict
	flagRested
	flagOverruled
	flagRefusedInner
	flagFailures
	flagSetAside
	flagAdvanced
	flagFailedInner
	flagOverflows
	flagSilent
	flagOrderless
	flagHasInner
	flagBroker

	// These are the bits in the state of an effect.
	stateMask      = 3
	flagFollowed   = 4
	flagNested     = 8
	flagOuter      = 16
	flagUnknown    = 32
	flagIncomplete = 64
	flagRetried    = 128
)

// These tags precede two optional fields. Earlier releases search for them.
const (
	looseTag     = "\x05loose"
	overruledTag = "\x09overruled"
)

// A journal stores the reason why a message may be half done ([record.Loose]) as one text. That text is the
// name of an effect, or one of these markers.
const (
	refusedMarker    = "(refused)"
	exhaustedMarker  = "(exhausted)"
	incompleteMarker = "(inner delivery)"
	evictableMarker  = "(checkpoint)"
)

// LooseText returns the text that stands for l in a journal.
func LooseText(l record.Loose) string {
	switch {
	case l.Refused:
		return refusedMarker
	case l.Exhausted:
		return exhaustedMarker
	case l.Incomplete:
		return incompleteMarker
	case l.Evictable:
		return evictableMarker
	}
	return l.Effect
}

// ParseLoose is the reverse of [LooseText].
func ParseLoose(text string) record.Loose {
	l := record.Loose{Refused: text == refusedMarker, Exhausted: text == exhaustedMarker}
	l.Incomplete = text == incompleteMarker
	l.Evictable = text == evictableMarker
	return cmp.Or(l, record.Loose{Effect: text})
}

// maxRestedMs limits Journal.Rested to about 35 years. That keeps a damaged number from overflowing a time.Duration.
const maxRestedMs = 1 << 40

var errJournal = errors.New("the journal of the delivery is damaged")

// appendJournal appends the encoding of the journal of a message in this stage.
func appendJournal(b []byte, j *record.Journal, stage record.Stage) []byte {
	flags := storedStages[stage].flags | flagIf(j.Open, flagOpen) | flagIf(j.Resumed, flagResumed)
	flags |= flagIf(j.Reply.Cut, flagCut) | flagIf(j.Loose.IsSet(), flagLoose) | flagIf(j.Owed != "", flagOwed)
	flags |= flagIf(j.Source == record.Repeats, flagRepeats) | flagIf(j.Source == record.Ordered, flagOrdered)
	flags |= flagIf(j.Unkept > 0, flagUnkept) | flagIf(j.Acknowledged, flagAcknowledged)
	flags |= flagIf(j.Conflict, flagConflict) | flagIf(j.Rested > 0, flagRested)
	flags |= flagIf(j.OverruledCancel != 0, flagOverruled) | flagIf(len(j.RefusedInner) > 0, flagRefusedInner)
	flags |= flagIf(j.Failures > 0, flagFailures)
	flags |= flagIf(j.Advanced != 0, flagAdvanced) | flagIf(j.FailedInner != record.Inner{}, flagFailedInner)
	flags |= flagIf(j.Silent, flagSilent) | flagIf(j.HasInner, flagHasInner) | flagIf(j.IsBroker, flagBroker)
	ofRequest, _ := splitFingerprint(&j.Sender)

	b = binary.AppendUvarint(b, flags)
	b = binary.AppendUvarint(b, uint64(j.Crashes))
	b = binary.AppendUvarint(b, uint64(j.Since))
	b = appendText(appendText(appendText(b, ofRequest), j.Reply.Head), j.Reply.Body)

	b = binary.AppendUvarint(b, uint64(len(j.Earlier)))
	for _, name := range j.Earlier {
		b = appendText(b, name)
	}

	return appendOptional(appendEntries(b, j), j)
}

// splitFingerprint returns the texts for the two places that a journal has for a fingerprint. The archive's placeholder
// keeps the first place, where 0.14.0 needs it to find the item.
func splitFingerprint(s *record.Sender) (ofRequest, ofBroker string) {
	if s.IsBroker && s.Fingerprint != hashPlaceholder {
		return "", s.Fingerprint
	}
	return s.Fingerprint, ""
}

// appendEntries appends the effects, undos and checkpoints in their order.
func appendEntries(b []byte, j *record.Journal) []byte {
	b = binary.AppendUvarint(b, uint64(j.Entries()))

	effects := j.Effects
	reserved := reservedEntries(j)

	var previous string
	for len(effects)+len(reserved) > 0 {
		list := &effects
		if len(effects) == 0 || (len(reserved) > 0 && reserved[0].Order < effects[0].Order) {
			list = &reserved
		}
		e := &(*list)[0]
		*list = (*list)[1:]

		if e.Name == previous {
			b = appendText(b, "")
		} else {
			b = appendText(b, e.Name)
		}
		previous = e.Name

		b = appendText(b, e.ID)
		state := uint64(e.State) | flagIf(e.Followed, flagFollowed) | flagIf(e.Nested, flagNested)
		state |= flagIf(e.Outer, flagOuter) | flagIf(e.Unknown, flagUnknown) | flagIf(e.Incomplete, flagIncomplete)
		state |= flagIf(e.Retried, flagRetried)
		b = binary.AppendUvarint(b, state)
		b = binary.AppendUvarint(b, uint64(e.Tries))
		b = appendText(b, e.Result)
	}
	return b
}

// appendOptional appends the fields that come with a flag.
func appendOptional(b []byte, j *record.Journal) []byte {
	if j.Loose.IsSet() {
		b = appendText(append(b, looseTag...), LooseText(j.Loose))
	}
	if j.Owed != "" {
		b = appendText(b, j.Owed)
	}
	if j.Unkept > 0 {
		b = binary.AppendUvarint(b, uint64(j.Unkept))
	}

	if j.Rested > 0 {
		b = binary.AppendUvarint(b, uint64(j.Rested.Milliseconds()))
	}
	if j.OverruledCancel != 0 {
		b = binary.AppendUvarint(append(b, overruledTag...), uint64(j.OverruledCancel))
	}
	if len(j.RefusedInner) > 0 {
		b = binary.AppendUvarint(b, uint64(len(j.RefusedInner)))
	}
	for _, p := range j.RefusedInner {
		b = appendText(appendText(b, p.Workflow), p.ID)
	}
	if j.Failures > 0 {
		b = binary.AppendUvarint(b, uint64(j.Failures))
	}

	if j.Advanced != 0 {
		b = binary.AppendUvarint(b, uint64(j.Advanced))
	}
	if j.FailedInner != (record.Inner{}) {
		b = appendText(appendText(b, j.FailedInner.Workflow), j.FailedInner.ID)
	}
	if j.IsBroker {
		_, ofBroker := splitFingerprint(&j.Sender)
		b = appendText(b, ofBroker)
	}
	return b
}

// parseJournal decodes a journal. The results and the reply share the memory of the reader.
func parseJournal(r reader) (record.Journal, error) { return parseJournalWith(r, nil) }

// parseJournalWith is like parseJournal, but overwrites the memory of spare with the effects.
func parseJournalWith(r reader, spare []record.Effect) (j record.Journal, _ error) {
	flags := r.number()
	j.Open = flags&flagOpen != 0
	j.Resumed = flags&flagResumed != 0
	j.Reply.Cut = flags&flagCut != 0
	j.Acknowledged = flags&flagAcknowledged != 0
	j.Conflict = flags&flagConflict != 0
	if flags&flagOrdered != 0 {
		j.Source = record.Ordered
	} else if flags&flagRepeats != 0 {
		j.Source = record.Repeats
	}

	j.Crashes = uint32(r.number())
	j.Since = int64(r.number())
	j.Fingerprint = r.string()
	j.Reply.Head = r.text()
	j.Reply.Body = r.text()

	for range r.count() {
		if name := r.string(); !r.skims {
			j.Earlier = append(j.Earlier, name)
		}
	}

	effects := r.count()
	if !r.skims {
		j.Effects = slices.Grow(spare[:0], min(effects, record.MaxEffects))
	}
	var previous string
	for i := range effects {
		e := record.Effect{Name: cmp.Or(r.string(), previous), ID: r.string(), Order: i}
		previous = e.Name

		state := r.number()
		e.State = record.EffectState(state & stateMask)
		e.Followed = state&flagFollowed != 0
		e.Nested = state&flagNested != 0
		e.Outer = state&flagOuter != 0
		e.Unknown = state&flagUnknown != 0
		e.Incomplete = state&flagIncomplete != 0
		e.Retried = state&flagRetried != 0
		e.Tries = uint32(r.number())
		e.Result = r.text()

		if r.damaged {
			break
		}
		if !r.skims {
			addEntry(&j, &e)
		}
	}

	for i := range j.Effects {
		SetPart(&j.Effects[i], j.Checkpoints)
	}

	parseOptional(&j, &r, flags)
	if r.damaged {
		return record.Journal{}, errJournal
	}
	return j, nil
}

// parseOptional reads the fields that come with a flag.
func parseOptional(j *record.Journal, r *reader, flags uint64) {
	if flags&flagLoose != 0 {
		r.text() // the tag
		j.Loose = ParseLoose(r.string())
	}
	if flags&flagOwed != 0 {
		j.Owed = r.string()
	}
	if flags&flagUnkept != 0 {
		j.Unkept = uint32(r.number())
	}

	if flags&flagRested != 0 {
		j.Rested = time.Duration(min(r.number(), maxRestedMs)) * time.Millisecond
	}
	if flags&flagOverruled != 0 {
		r.text() // the tag
		j.OverruledCancel = int64(r.number())
	}
	if flags&flagRefusedInner != 0 {
		for range r.count() {
			if inner := (record.Inner{Workflow: r.string(), ID: r.string()}); !r.skims {
				j.RefusedInner = append(j.RefusedInner, inner)
			}
		}
	}
	if flags&flagFailures != 0 {
		j.Failures = uint32(r.number())
	}

	if flags&flagAdvanced != 0 {
		j.Advanced = int64(r.number())
	}
	if flags&flagFailedInner != 0 {
		j.FailedInner = record.Inner{Workflow: r.string(), ID: r.string()}
	}
	if flags&flagOverflows != 0 {
		r.number()
	}
	j.Silent = flags&flagSilent != 0
	if flags&flagOrderless != 0 {
		r.number()
	}
	j.HasInner = flags&flagHasInner != 0

	j.IsBroker = flags&flagBroker != 0
	if j.IsBroker {
		j.Fingerprint = cmp.Or(r.string(), j.Fingerprint)
	}
}
