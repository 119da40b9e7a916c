package folder

import (
	"errors"
	"strings"
)

// Package encoding/csv refuses two harmless forms of a field, and its options for them would change other values or
// let a forgotten quote swallow rows. This file splits the records that it has refused:
//
//	field          value
//	␣"a, ""b"""␣   a, "b"      A whole quoted value may have blanks around it.
//	3.5" disk      3.5" disk   A value that does not begin with a quote stays as it was typed.

var (
	errStrayQuote = errors.New("a value begins with a quote, but is not quoted as a whole; put quotes around it, " +
		"with no blank before them, and write each quote inside it twice")
	errOpenQuote = errors.New("a quote is not closed at the end of its field, so the rest of the file " +
		"was not read; close it, and write each quote inside a quoted value twice")
)

// splitTyped returns the fields of one record. It stops when it has more than maxFields. After errStrayQuote the next
// record begins in the next line, whereas after errOpenQuote that line may belong to a value.
func splitTyped(text string, separator byte) (fields []string, _ error) {
	for len(fields) <= maxFields {
		value, rest, ok := cutField(text, separator)
		if !ok {
			if strings.Count(text, `"`)%2 == 1 || strings.Contains(text, "\n") {
				return nil, errOpenQuote
			}
			return nil, errStrayQuote
		}

		fields = append(fields, value)
		if rest == "" {
			break
		}
		text = rest[1:]
	}
	return fields, nil
}

// cutField returns the value of the first field, and the rest of the text, which is empty or begins with a separator.
func cutField(text string, separator byte) (value, rest string, ok bool) {
	blanks := " \t"
	if separator == '\t' {
		blanks = " "
	}

	inner, isQuoted := strings.CutPrefix(strings.TrimLeft(text, blanks), `"`)
	if !isQuoted {
		value, _, _ = strings.Cut(text, string(separator))
		return value, text[len(value):], !strings.Contains(value, "\n")
	}

	// `cup, ", "` can be a quoted separator, or two fields with a quote in each.
	isAmbiguous := text[0] != '"' && strings.HasPrefix(strings.TrimLeft(inner, blanks), string(separator))
	closing := indexOfSingleQuote(inner)
	if isAmbiguous || closing < 0 {
		return "", "", false
	}

	rest = strings.TrimLeft(inner[closing+1:], blanks)
	return strings.ReplaceAll(inner[:closing], `""`, `"`), rest, rest == "" || rest[0] == separator
}

// indexOfSingleQuote returns the index of the first quote that is not doubled, or -1.
func indexOfSingleQuote(text string) int {
	for i := 0; i < len(text); i++ {
		if strings.HasPrefix(text[i:], `""`) {
			i++
		} else if text[i] == '"' {
			return i
		}
	}
	return -1
}
