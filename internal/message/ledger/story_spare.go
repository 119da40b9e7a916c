package ledger

import "slices"

// SpareStory marks an encoded story as one that uses spare memory, which the store may reclaim at any time. Unless
// whole is true, it keeps only the last attempt, and the last one in which an effect or a step has failed. If there is
// no such failure, it returns nil.
func SpareStory(encoded []byte, whole bool) []byte {
	s := parseStory(encoded)
	var lastFailed uint32
	for _, a := range s.Attempts {
		if slices.ContainsFunc(a.Acts, Act.hasOwnError) {
			lastFailed = a.Number
		}
	}
	if lastFailed == 0 {
		return nil
	}

	if !whole {
		count := len(s.Attempts)
		last := s.last().Number
		isDispensable := func(a Attempt) bool { return a.Number != lastFailed && a.Number != last }
		s.Attempts = slices.DeleteFunc(s.Attempts, isDispensable)
		s.Dropped = s.Dropped || len(s.Attempts) < count
	}
	return s.encodeWithFlags(storySpare)
}

// IsSpareStory reports whether an encoded story is a result of [SpareStory].
func IsSpareStory(encoded []byte) bool {
	_, flags := parseStoryWithFlags(encoded)
	return flags&storySpare != 0
}

// hasOwnError reports whether an act has an error that only the story keeps. The journal has the permanent errors of
// effects.
func (a Act) hasOwnError() bool { return a.Error != "" && (a.IsStep || a.Outcome != Permanent) }
