package flow

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/message/describe"
)

// JSON has two spellings for each of these characters. An instance escapes them in the stored values that it sends to
// a command, and a json.RawMessage keeps the escapes. So a replay can have another spelling than the first attempt.
// Neither the values nor the digests may be normalised, because stored runs have the digests of either spelling.
const escapedCharacters = "&<>\u2028\u2029"

// maxGroups limits the search for the recorded spelling of an item to 2^maxGroups digests for each grouping.
const maxGroups = 10

// spelling has the two forms of a character in the text that describe.Value returns.
type spelling struct{ plain, escaped string }

// allSpellings returns the spellings of those characters in bytes and in strings. It also has an escaped backslash
// with two equal forms, which a search has to consume, because its second half begins no escape.
func allSpellings() (all []spelling) {
	inBytes := func(s string) string { return strings.Trim(describe.Value([]byte(s)), "{}") }
	inString := func(s string) string { return strings.Trim(describe.Value(s), `"`) }

	for _, formOf := range []func(string) string{inBytes, inString} {
		all = append(all, spelling{plain: formOf(`\\`), escaped: formOf(`\\`)})
		for _, c := range escapedCharacters {
			all = append(all, spelling{plain: formOf(string(c)), escaped: formOf(fmt.Sprintf(`\u%04x`, c))})
		}
	}
	return all
}

// spellings returns the spelling to which each form belongs, and a pattern that finds the forms.
var spellings = sync.OnceValues(func() (map[string]spelling, *regexp.Regexp) {
	byForm := map[string]spelling{}
	var forms []string
	for _, s := range allSpellings() {
		forms = append(forms, regexp.QuoteMeta(s.plain), regexp.QuoteMeta(s.escaped))
		if s.plain != s.escaped {
			byForm[s.plain] = s
			byForm[s.escaped] = s
		}
	}
	return byForm, regexp.MustCompile(strings.Join(forms, "|"))
})

// unescaper removes the escapes from a description. Each attempt needs that, so the pattern would be too slow.
var unescaper = sync.OnceValue(func() *strings.Replacer {
	var pairs []string
	for _, s := range allSpellings() {
		pairs = append(pairs, s.escaped, s.plain)
	}
	return strings.NewReplacer(pairs...)
})

// itemText is the description of an item, split at the characters that have two spellings.
type itemText struct {
	characters []itemCharacter
	rest       string // rest follows the last of those characters.
}

// itemCharacter is one occurrence of a character that has two spellings.
type itemCharacter struct {
	spelling
	before string // before is the text since the previous such character.
	value  int    // value is the same for all characters of one json.RawMessage.
}

// splitItem splits the description of an item.
func splitItem(text string) itemText {
	byForm, pattern := spellings()

	var t itemText
	var end, value int
	for _, match := range pattern.FindAllStringIndex(text, -1) {
		if s, ok := byForm[text[match[0]:match[1]]]; ok {
			before := text[end:match[0]]
			value += strings.Count(before, "{")
			t.characters = append(t.characters, itemCharacter{s, before, value})
			end = match[1]
		}
	}

	t.rest = text[end:]
	return t
}

// digest returns the digest that the item has if just the selected characters are escaped.
func (t itemText) digest(isEscaped func(i int) bool) string {
	var text strings.Builder
	for i, c := range t.characters {
		text.WriteString(c.before)
		if isEscaped(i) {
			text.WriteString(c.escaped)
		} else {
			text.WriteString(c.plain)
		}
	}
	return digestOfText(text.String() + t.rest)
}

// plainDigest returns the digest that an item has without escapes, given its description and the digest of that.
func plainDigest(text, digest string) string {
	mayHaveEscapes := strings.Contains(text, `\\u`) || strings.Contains(text, "0x5c,0x75")
	if !mayHaveEscapes {
		return digest
	}
	return digestOfText(unescaper().Replace(text))
}

// findSpelling returns a wanted digest that the item has in some spelling, or "". It tries the combinations of groups
// of characters that are spelled alike.
func (t itemText) findSpelling(isWanted func(digest string) bool) string {
	groupings := []func(i int) string{
		func(i int) string { return t.characters[i].plain },               // An encoder escapes certain characters.
		func(i int) string { return strconv.Itoa(t.characters[i].value) }, // Each value has its own source.
		strconv.Itoa, // Each character has its own spelling.
	}

	for _, nameOf := range groupings {
		groupOf, groups := t.group(nameOf)
		if groups > maxGroups {
			continue
		}

		for escaped := range 1 << groups {
			digest := t.digest(func(i int) bool { return escaped&(1<<groupOf[i]) != 0 })
			if isWanted(digest) {
				return digest
			}
		}
	}
	return ""
}

// group returns the number of each character's group, and how many groups there are.
func (t itemText) group(nameOf func(i int) string) (groupOf []int, groups int) {
	numbers := map[string]int{}
	for i := range t.characters {
		name := nameOf(i)
		if _, known := numbers[name]; !known {
			numbers[name] = len(numbers)
		}
		groupOf = append(groupOf, numbers[name])
	}
	return groupOf, len(numbers)
}

// respell replaces the digest of each item that was recorded in another spelling with the recorded digest.
func respell[T any](items []T, digests, recorded []string) {
	// A digest's count is positive if its records lack items, and negative if its items lack records.
	unmatched := map[string]int{}
	for _, digest := range recorded {
		unmatched[digest]++
	}
	for _, digest := range digests {
		unmatched[digest]--
	}

	for i, digest := range digests {
		isInPlace := i < len(recorded) && recorded[i] == digest
		if isInPlace || unmatched[digest] >= 0 {
			continue
		}

		found := splitItem(describe.Value(items[i])).findSpelling(func(d string) bool { return unmatched[d] > 0 })
		if found == "" {
			return // The run is given up, so further searches would be in vain.
		}

		unmatched[digest]++
		unmatched[found]--
		digests[i] = found
	}
}
