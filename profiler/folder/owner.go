package folder

import (
	"cmp"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"
)

// This file decides which of a folder's calls of Consume delivers a claimed or retried file. A program that has just
// started cannot know which calls are still to come. So a folder with several patterns keeps a record of each.

// startTime is how long a file that no call selects waits for one, before it goes to a narrowed pattern or is reported.
const startTime = 10 * time.Second

// recordPrefix begins the name of the empty file that records a pattern. It must never change. The file lies in
// Options.Dir itself, because scripts count the files in its subfolders, or wait until "work" is empty.
const recordPrefix = ".pattern-"

// wildcardEscaper replaces the characters of a pattern that Windows forbids in a name. url.PathUnescape restores them.
var wildcardEscaper = strings.NewReplacer("%", "%25", "*", "%2A", "?", "%3F", `\`, "%5C")

// owner says which call of Consume has to deliver a file.
type owner int

const (
	thisCall owner = iota
	otherCall
	// undecided means that the file's call may be about to begin.
	undecided
	// nobody means that the file is meant for a handler that does not run, or that several handlers might be meant.
	nobody
)

// ownerOf returns the call whose pattern selects a file. If there is none, an earlier version of the program may have
// had a wider pattern. The file then belongs to the only call whose pattern can have been narrowed from that one.
func (m *member) ownerOf(name string, recorded []string) owner {
	if matches(m.pattern, name) {
		return thisCall
	}

	present := m.patterns()
	if slices.ContainsFunc(present, func(pattern string) bool { return matches(pattern, name) }) {
		return otherCall
	}
	if time.Since(m.joined) < startTime {
		return undecided
	}

	// A pattern counts as narrowed from one that matches its text, as "sales*" matches "sales*.csv".
	candidates := present
	for _, former := range recorded {
		if matches(former, name) {
			candidates = slices.DeleteFunc(candidates, func(pattern string) bool { return !matches(former, pattern) })
		}
	}

	switch {
	case len(candidates) != 1:
		return nobody
	case candidates[0] != m.pattern:
		return otherCall
	}
	return thisCall
}

// recordedPatterns returns the patterns that have ever shared the folder with another one.
func (t *tree) recordedPatterns() (patterns []string, _ error) {
	entries, err := t.list()
	for _, entry := range entries {
		escaped, isRecord := strings.CutPrefix(entry.Name(), recordPrefix)
		if pattern, err := url.PathUnescape(escaped); isRecord && err == nil {
			patterns = append(patterns, pattern)
		}
	}
	return patterns, unlessMissing(err)
}

// recordPatterns adds the present patterns to the recorded ones, if there are several.
func (t *tree) recordPatterns(present, recorded []string) (firstErr error) {
	if len(present) < 2 {
		return nil
	}

	defer t.health.watch(t.dir)()
	for _, pattern := range present {
		if !slices.Contains(recorded, pattern) {
			err := os.WriteFile(t.path(recordPrefix+wildcardEscaper.Replace(pattern)), nil, 0o666)
			if err == nil {
				err = t.disk.sync(t.dir)
			}
			firstErr = cmp.Or(firstErr, unlessMissing(err)) // The scanner reports a missing folder.
		}
	}
	return firstErr
}
