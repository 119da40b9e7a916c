package ledger

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"time"
)

// The bytes of a Journal. Numbers are uvarints, and a text is a number and as many bytes.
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

	// These are the bits in the state of an effect.
	stateMask      = 3
	flagFollowed   = 4
	flagNested     = 8
	flagOuter      = 16
	flagUnknown    = 32
	flagIncomplete = 64
	flagRetried    = 128
)

// looseTag precedes Journal.Loose in the encoding, so that a search need not decode the records without that field.
const looseTag = "\x05loose"

// MayBeLoose is a quick test that is true for all bytes that contain a journal in which Loose is set.
func MayBeLoose(stored []byte) bool { return bytes.Contains(stored, []byte(looseTag)) }

// overruledTag precedes Journal.OverruledCancel in the encoding, so that a search need not decode the records without
// that field.
const overruledTag = "\x09overruled"

// MayBeOverruled is a quick test that is true for all bytes that contain a journal in which OverruledCancel is set.
func MayBeOverruled(stored []byte) bool { return bytes.Contains(stored, []byte(overruledTag)) }

// A journal, like a line of the stream of steps, stores the reason why a message may be half done ([Loose]) as one
// text. That text is the name of an effect, or one of these markers.
const (
	refusedMarker    = "(refused)"
	exhaustedMarker  = "(exhausted)"
	incompleteMarker = "(inner delivery)"
	evictableMarker  = "(checkpoint)"
)

// String returns the text that stands for l in a journal, or in a line of the stream of steps.
func (l Loose) String() string {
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

// parseLoose is the reverse of [Loose.String].
func parseLoose(text string) Loose {
	l := Loose{Refused: text == refusedMarker, Exhausted: text == exhaustedMarker, Incomplete: text == incompleteMarker}
	l.Evictable = text == evictableMarker
	return cmp.Or(l, Loose{Effect: text})
}

// maxRestedMs limits Journal.Rested to about 35 years. That keeps a damaged number from overflowing a time.Duration.
const maxRestedMs = 1 << 40

var errJournal = errors.New("the journal of the delivery is damaged")

func flagIf(set bool, flag uint64) uint64 {
	if set {
		return flag
	}
	return 0
}

// appendText appends the length of a text as a uvarint, and then its bytes.
func appendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// Append appends the encoding of j to b.
func (j *Journal) Append(b []byte) []byte {
	flags := flagIf(j.Open, flagOpen) | flagIf(j.flags.final, flagFinal) | flagIf(j.Resumed, flagResumed)
	flags |= flagIf(j.Reply.Cut, flagCut) | flagIf(j.Loose.IsSet(), flagLoose) | flagIf(j.Owed != "", flagOwed)
	flags |= flagIf(j.Source == Repeats, flagRepeats) | flagIf(j.Source == Ordered, flagOrdered)
	flags |= flagIf(j.Unkept > 0, flagUnkept) | flagIf(j.Acknowledged, flagAcknowledged)
	flags |= flagIf(j.Conflict, flagConflict) | flagIf(j.Rested > 0, flagRested)
	flags |= flagIf(j.OverruledCancel != 0, flagOverruled) | flagIf(len(j.RefusedInner) > 0, flagRefusedInner)
	flags |= flagIf(j.Failures > 0, flagFailures) | flagIf(j.flags.setAside, flagSetAside)
	flags |= flagIf(j.Advanced != 0, flagAdvanced) | flagIf(j.FailedInner != Inner{}, flagFailedInner)
	flags |= flagIf(j.Silent, flagSilent) | flagIf(j.HasInner, flagHasInner)

	b = binary.AppendUvarint(b, flags)
	b = binary.AppendUvarint(b, uint64(j.Crashes))
	b = binary.AppendUvarint(b, uint64(j.Since))
	b = appendText(appendText(appendText(b, j.Fingerprint), j.Reply.Head), j.Reply.Body)

	b = binary.AppendUvarint(b, uint64(len(j.Earlier)))
	for _, name := range j.Earlier {
		b = appendText(b, name)
	}

	b = binary.AppendUvarint(b, uint64(len(j.Effects)))
	for i := range j.Effects {
		e := &j.Effects[i]
		if i > 0 && e.Name == j.Effects[i-1].Name {
			b = appendText(b, "")
		} else {
			b = appendText(b, e.Name)
		}

		b = appendText(b, e.ID)
		state := uint64(e.State) | flagIf(e.Followed, flagFollowed) | flagIf(e.Nested, flagNested)
		state |= flagIf(e.Outer, flagOuter) | flagIf(e.Unknown, flagUnknown) | flagIf(e.Incomplete, flagIncomplete)
		state |= flagIf(e.Retried, flagRetried)
		b = binary.AppendUvarint(b, state)
		b = binary.AppendUvarint(b, uint64(e.Tries))
		b = appendText(b, e.Result)
	}
	return j.appendOptional(b)
}

// appendOptional appends the fields that come with a flag.
func (j *Journal) appendOptional(b []byte) []byte {
	if j.Loose.IsSet() {
		b = appendText(append(b, looseTag...), j.Loose.String())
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
	if j.FailedInner != (Inner{}) {
		b = appendText(appendText(b, j.FailedInner.Workflow), j.FailedInner.ID)
	}
	return b
}

// ParseJournal decodes a journal. The results and the reply share the memory of b.
func ParseJournal(b []byte) (Journal, error) { return parseJournal(reader{rest: b}) }

// SkimJournal is like ParseJournal, but leaves all strings and lists empty, so that it allocates nothing.
func SkimJournal(b []byte) (Journal, error) { return parseJournal(reader{rest: b, skims: true}) }

func parseJournal(r reader) (j Journal, _ error) {
	flags := r.number()
	j.Open = flags&flagOpen != 0
	j.flags.final = flags&flagFinal != 0
	j.Resumed = flags&flagResumed != 0
	j.Reply.Cut = flags&flagCut != 0
	j.Acknowledged = flags&flagAcknowledged != 0
	j.Conflict = flags&flagConflict != 0
	if flags&flagOrdered != 0 {
		j.Source = Ordered
	} else if flags&flagRepeats != 0 {
		j.Source = Repeats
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
		j.Effects = slices.Grow(j.Effects, min(effects, MaxEffects))
	}
	for range effects {
		e := Effect{Name: r.string(), ID: r.string()}
		if e.Name == "" && len(j.Effects) > 0 {
			e.Name = j.Effects[len(j.Effects)-1].Name
		}

		state := r.number()
		e.State = EffectState(state & stateMask)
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
			j.Effects = append(j.Effects, e)
		}
	}

	j.parseOptional(&r, flags)
	if r.damaged {
		return Journal{}, errJournal
	}
	return j, nil
}

// parseOptional reads the fields that come with a flag.
func (j *Journal) parseOptional(r *reader, flags uint64) {
	if flags&flagLoose != 0 {
		r.text() // the tag
		j.Loose = parseLoose(r.string())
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
			if inner := (Inner{Workflow: r.string(), ID: r.string()}); !r.skims {
				j.RefusedInner = append(j.RefusedInner, inner)
			}
		}
	}
	if flags&flagFailures != 0 {
		j.Failures = uint32(r.number())
	}
	j.flags.setAside = flags&flagSetAside != 0

	if flags&flagAdvanced != 0 {
		j.Advanced = int64(r.number())
	}
	if flags&flagFailedInner != 0 {
		j.FailedInner = Inner{Workflow: r.string(), ID: r.string()}
	}
	if flags&flagOverflows != 0 {
		r.number()
	}
	j.Silent = flags&flagSilent != 0
	if flags&flagOrderless != 0 {
		r.number()
	}
	j.HasInner = flags&flagHasInner != 0
}

// reader reads the fields of a journal. After an error it returns zeros.
type reader struct {
	rest    []byte
	damaged bool
	skims   bool // skims is set by SkimJournal.
}

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.rest = nil
		r.damaged = true
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// count reads the number of items that follow, each of which has at least one byte.
func (r *reader) count() int {
	n := r.number()
	if n > uint64(len(r.rest)) {
		r.rest = nil
		r.damaged = true
		return 0
	}
	return int(n)
}

func (r *reader) text() (text []byte) {
	if n := r.count(); n > 0 {
		text, r.rest = r.rest[:n:n], r.rest[n:]
	}
	return text
}

// string reads a text as a string, which is empty if the reader only skims.
func (r *reader) string() string {
	if text := r.text(); !r.skims {
		return string(text)
	}
	return ""
}
