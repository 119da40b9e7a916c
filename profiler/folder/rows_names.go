package folder

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// severalPositions is the position of a name that a record has more than once.
const severalPositions = -1

// nameSet has names of columns, as [foldName] returns them.
type nameSet struct {
	names map[string]bool
	// longest is the size of the longest name in bytes.
	longest int
}

func newNameSet(names []string) nameSet {
	set := nameSet{names: make(map[string]bool, len(names))}
	for _, name := range names {
		name = foldName(name)
		set.names[name] = true
		set.longest = max(set.longest, len(name))
	}
	return set
}

// positionsIn returns the index among the fields for each name of the set that they have.
func (s nameSet) positionsIn(fields []string) map[string]int {
	positions := make(map[string]int, min(len(fields), len(s.names)))
	for i, field := range fields {
		if len(trimName(field)) > utf8.UTFMax*s.longest {
			continue // Folding would copy a field that cannot match.
		}

		name := foldName(field)
		if _, isRepeated := positions[name]; isRepeated {
			positions[name] = severalPositions
		} else if s.names[name] {
			positions[name] = i
		}
	}
	return positions
}

// isIn reports whether the fields have all names of the set.
func (s nameSet) isIn(fields []string) bool { return len(s.positionsIn(fields)) == len(s.names) }

// isSameName compares two names without their letter case, and without what [trimName] removes.
func isSameName(a, b string) bool { return strings.EqualFold(trimName(a), trimName(b)) }

// foldName returns the same text for two names exactly if [isSameName] is true of them.
func foldName(name string) string { return strings.Map(foldLetter, trimName(name)) }

// foldLetter returns the lowest code point among the cases of a letter.
func foldLetter(letter rune) rune {
	// An invalid byte would grow to three bytes. No other letter folds to one of lower-case ASCII.
	if letter == utf8.RuneError {
		return 'x'
	}

	lowest := letter
	for other := unicode.SimpleFold(letter); other != letter; other = unicode.SimpleFold(other) {
		lowest = min(lowest, other)
	}
	return lowest
}

// trimName removes a byte order mark, and the spaces and quotes around a name. So a program can declare a name with
// or without its quotes to read a header such as `price, "item"`.
func trimName(name string) string {
	name = strings.TrimSpace(strings.TrimPrefix(name, byteOrderMark))
	if last := len(name) - 1; last > 1 && name[0] == '"' && name[last] == '"' {
		return strings.TrimSpace(name[1:last])
	}
	return name
}
