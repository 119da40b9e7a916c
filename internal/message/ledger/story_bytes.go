package ledger

import (
	"encoding/binary"
	"slices"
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
//	flags        number, left out if it is 0: 1 the story was dropped before, 2 it uses spare memory
//
// An empty value stands for a story that was dropped. Readers skip further bytes and flags, because later versions may
// add some.
const (
	storyDropped = 1
	storySpare   = 2

	actOutcomeMask = 7
	actIsStep      = 8
	actRepeated    = 16
)

var actOutcomes = [actOutcomeMask + 1]Mode{"", Failed, Completed, Permanent, Skipped}

// DroppedStory returns what a store keeps in place of Record.EncodedStory if it has no room for that.
func DroppedStory() []byte { return []byte{} }

func (s *Story) encode() []byte { return s.encodeWithFlags(0) }

func (s *Story) encodeWithFlags(flags uint64) []byte {
	b := binary.AppendUvarint(make([]byte, 0, 128), uint64(len(s.Attempts)))
	for _, a := range s.Attempts {
		for _, n := range []int64{int64(a.Number), a.Began, a.Ended, int64(a.Omitted)} {
			b = binary.AppendUvarint(b, uint64(n))
		}
		b = appendActs(appendText(appendText(b, a.Instance), a.Error), a.Acts)
	}
	b = appendActs(b, s.Producers)

	flags |= flagIf(s.Dropped, storyDropped)
	if flags != 0 {
		b = binary.AppendUvarint(b, flags)
	}
	return b
}

func appendActs(b []byte, acts []Act) []byte {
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
func parseStory(b []byte) Story {
	s, _ := parseStoryWithFlags(b)
	return s
}

func parseStoryWithFlags(b []byte) (s Story, flags uint64) {
	if len(b) == 0 {
		return Story{Dropped: b != nil}, 0
	}

	r := reader{rest: b}
	for n := r.count(); n > 0 && !r.damaged; n-- {
		var a Attempt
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

	if len(r.rest) > 0 {
		flags = r.number()
		s.Dropped = flags&storyDropped != 0
	}

	if r.damaged {
		return Story{}, 0
	}
	return s, flags
}

func (r *reader) acts() (all []Act) {
	for n := r.count(); n > 0 && !r.damaged; n-- {
		state := r.number()
		all = append(all, Act{
			Outcome:  actOutcomes[state&actOutcomeMask],
			IsStep:   state&actIsStep != 0,
			Repeated: state&actRepeated != 0,
			Name:     string(r.text()),
			ID:       string(r.text()),
			Error:    string(r.text()),
		})
	}
	return all
}
