package admin

import (
	"strings"
)

// lacksRoute reports whether an instance has answered with this error because it does not know the path of a request.
// Since release 0.2.0 only the text tells that from an unknown key, and a client meets it only in an earlier release.
func lacksRoute(kind Kind, detail string) bool {
	return kind == KindUnknown && strings.HasPrefix(detail, "no such path")
}

// lackedField returns the end of an error's text, with the name of a field that the instance does not know.
func lackedField(detail string) (rest string, ok bool) {
	return strings.CutPrefix(detail, unknownField)
}

// unknownField is the beginning of the error with which release 0.2.0 rejects a field that was added later.
const unknownField = "the body is not the JSON expected here: unknown field"
