package metrics

import (
	"regexp"
	"slices"
)

// A workflow can build the name of a step from its data, such as "mail ann@example.org", and anybody may read the
// metrics. So only names that come from its code get counters of their own.
const (
	maxRunSteps   = 200  // how many such names there may be
	commonFrom    = 20   // how many runs must share a name of several words
	maxCandidates = 1000 // how many names of several words are watched at once
	maxName       = 64   // in bytes
)

// word matches the name of a function, such as charge or upload_s3, and no number or address.
const word = `[\pL_]*\pL[0-9]?[\pL_]*`

var (
	oneWord      = regexp.MustCompile(`^\(?` + word + `\)?$`)
	severalWords = regexp.MustCompile(`^\(?` + word + `([-.:/ ]` + word + `)+\)?$`)
)

// runSteps decides which steps of runs are counted under their own names.
type runSteps struct {
	shown      map[string]bool
	candidates map[string][]string // the runs that have used each name
}

// shows reports whether a name may become a label, now that the given run has used it.
func (s *runSteps) shows(name, run string) bool {
	if s.shown[name] || len(s.shown) >= maxRunSteps || len(name) > maxName {
		return s.shown[name]
	}
	if oneWord.MatchString(name) || severalWords.MatchString(name) && s.isCommon(name, run) {
		s.shown[name] = true
	}
	return s.shown[name]
}

// isCommon notes the use of a name, and reports whether enough runs share it.
func (s *runSteps) isCommon(name, run string) bool {
	if len(s.candidates) >= maxCandidates {
		clear(s.candidates)
	}
	if !slices.Contains(s.candidates[name], run) {
		s.candidates[name] = append(s.candidates[name], run)
	}
	return len(s.candidates[name]) >= commonFrom
}
