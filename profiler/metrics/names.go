package metrics

import (
	"regexp"
	"strings"
	"unicode"
)

// minID is the shortest id of a run that is looked for in the names of its steps. A shorter one can occur by chance, as
// 1 does in step_1.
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
