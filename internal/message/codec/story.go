package codec

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A Story has these bytes. Numbers and texts are as in a Journal.
//
//	attempts     a count, and for each:
//	  number, began, ended, omitted: numbers
//	  instance, error: texts
//	  acts       a count, and for each:
//	    state    number: 0 no outcome, 1 failed, 2 completed, 3 permanent, 4 skipped;
//	             plus 8 for a step, 16 if repeated
//	    name, id, error: texts
//	producers    like acts
//	flags        number, which may be missing: 1 the story was dropped before; 2 is stored, but no longer used;
//	             4 attempts are missing, but the longest is not among them
//	changes      a count, which may be missing, and for each three numbers: kind (1 cancel, 2 retry), at, after
//	elsewhere    an instance as a text, and acts; it may be missing
//
// An empty value stands for a story that was dropped. Readers skip further bytes and flags, because later versions may
// add some.
const (
	storyDropped      = 1
	storyKeepsLongest = 4

	actOutcomeMask = 7
	actIsStep      = 8
	actRepeated    = 16
)

var actOutcomes = [actOutcomeMask + 1]record.Outcome{
	"", record.Failed, record.Completed, record.Permanent, record.Skipped,
}

// FirstBegan returns when the oldest attempt of [StoryOf] began, or the last one if the story lacks that time. Each
// poll calls it for all due messages, so it decodes only the story's first numbers.
func FirstBegan(r *record.Record) int64 {
	story := reader{rest: r.EncodedStory}
	attempts := story.count()
	number := story.number()
	began := int64(story.number())

	// The record has the time of the last attempt.
	isLast := attempts == 1 && number == uint64(r.Attempts)
	if attempts == 0 || isLast || story.damaged {
		return r.Began
	}
	return cmp.Or(began, r.Began)
}

// StoryOf returns the history of a message's attempts.
func StoryOf(r *record.Record) record.Story { return r.CompleteStory(parseStory(r.EncodedStory)) }

// Story returns the encoded history of the message's attempts. It is empty if none is stored.
func (m *Envelope) Story() []byte { return m.story }

// SetStory replaces the encoded history of the message's attempts.
func (m *Envelope) SetStory(encoded []byte) { m.story = encoded }

// DropStory replaces the history of the message's attempts, if it has one, by a mark that says that it was dropped.
func (m *Envelope) DropStory() {
	if len(m.story) > 0 {
		m.story = []byte{}
	}
}

// EncodeStory returns a story in the form of record.Record.EncodedStory.
func EncodeStory(s *record.Story) []byte {
	b := binary.AppendUvarint(make([]byte, 0, 128), uint64(len(s.Attempts)))
	for _, a := range s.Attempts {
		for _, n := range []int64{int64(a.Number), a.Began, a.Ended, int64(a.Omitted)} {
			b = binary.AppendUvarint(b, uint64(n))
		}
		b = appendActs(appendText(appendText(b, a.Instance), a.Error), a.Acts)
	}
	b = appendActs(b, s.Producers)
	keepsLongest := s.OmitsAttempts() && !s.MayLackLongest
	b = binary.AppendUvarint(b, flagIf(s.Dropped, storyDropped)|flagIf(keepsLongest, storyKeepsLongest))
	if len(s.Elsewhere.Acts) > 0 {
		return appendActs(appendText(appendChanges(b, s.Changes), s.Elsewhere.Instance), s.Elsewhere.Acts)
	}
	if len(s.Changes) > 0 {
		return appendChanges(b, s.Changes)
	}
	return b
}

func appendChanges(b []byte, changes []record.Change) []byte {
	b = binary.AppendUvarint(b, uint64(len(changes)))
	for _, c := range changes {
		for _, n := range []uint64{uint64(c.Kind), uint64(c.At), uint64(c.After)} {
			b = binary.AppendUvarint(b, n)
		}
	}
	return b
}

func appendActs(b []byte, acts []record.Act) []byte {
	b = binary.AppendUvarint(b, uint64(len(acts)))
	for _, a := range acts {
		outcome := uint64(slices.Index(actOutcomes[:], a.Outcome))
		b = binary.AppendUvarint(b, outcome|flagIf(a.IsStep, actIsStep)|flagIf(a.Repeated, actRepeated))
		b = appendText(appendText(appendText(b, a.Name), a.ID), a.Error)
	}
	return b
}

// parseStory decodes Record.EncodedStory. A damaged value counts as empty, because it must not keep its message from
// running.
func parseStory(b []byte) (s record.Story) {
	if len(b) == 0 {
		return record.Story{Dropped: b != nil}
	}

	r := reader{rest: b}
	for n := r.count(); n > 0 && !r.damaged; n-- {
		var a record.Attempt
		a.Number = uint32(r.number())
		a.Began = int64(r.number())
		a.Ended = int64(r.number())
		a.Omitted = int(r.number())
		a.Instance = string(r.text())
		a.Error = string(r.text())
		a.Acts = r.acts()
		s.Attempts = append(s.Attempts, a)
	}
	s.Producers = r.acts()

	var flags uint64
	if len(r.rest) > 0 {
		flags = r.number()
	}
	s.Dropped = flags&storyDropped != 0
	s.MayLackLongest = s.OmitsAttempts() && flags&storyKeepsLongest == 0

	if r.damaged {
		return record.Story{}
	}

	s.Changes = r.changes()
	if other := (record.Attempt{Instance: string(r.text()), Acts: r.acts()}); !r.damaged {
		s.Elsewhere = other
	}
	return s
}

// changes reads the end of a story. It returns nil if that is missing or damaged.
func (r *reader) changes() (all []record.Change) {
	for n := r.count(); n > 0 && !r.damaged; n-- {
		kind := record.ChangeKind(r.number())
		all = append(all, record.Change{Kind: kind, At: int64(r.number()), After: uint32(r.number())})
	}

	if r.damaged {
		return nil
	}
	return all
}

func (r *reader) acts() (all []record.Act) {
	for n := r.count(); n > 0 && !r.damaged; n-- {
		state := r.number()
		act := record.Act{
			Outcome:  actOutcomes[state&actOutcomeMask],
			IsStep:   state&actIsStep != 0,
			Repeated: state&actRepeated != 0,
			Name:     string(r.text()),
			ID:       string(r.text()),
		}
		SetError(&act, string(r.text()))
		all = append(all, act)
	}
	return all
}

// SetError sets the error of an act. A story and a call show only in the wording of that error that the act's context
// was cancelled.
func SetError(act *record.Act, text string) {
	act.Error = text
	act.Cancelled = strings.HasSuffix(text, context.Canceled.Error())
}
