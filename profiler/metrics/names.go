package metrics

import (
	"regexp"
	"strings"
	"unicode"
)

// minID is the least length that the id of a run must have for containsData to search a step's name for it. A shorter
// id can occur in a name by chance, as 1 does in step_1.
const minID = 3

// plainData matches a mail address, a number of six digits or more, a UUID and a hash.
var plainData = regexp.MustCompile(`@|\d([-. ]?\d){5}|[[:xdigit:]]{8}(-?[[:xdigit:]]{4}){2}`)

// containsData reports whether a workflow has obviously built the name of a step from its data, as in "mail
// ann@example.org". Such a name is hidden, because anybody may read the metrics. runKey has the form flow/WORKFLOW/ID.
func containsData(name, runKey string) bool {
	workflow, id, _ := strings.Cut(strings.TrimPrefix(runKey, "flow/"), "/")
	hasID := len(id) >= minID && id != workflow && strings.Contains(words(name), words(id))
	return hasID || plainData.MatchString(name)
}

// words returns the words and numbers of a text, each between spaces.
func words(text string) string {
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return " " + strings.Join(strings.FieldsFunc(text, separates), " ") + " "
}
