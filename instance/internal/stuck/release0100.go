package stuck

import "strings"

// splitFolderAdvice takes apart the advice of folder.Consume, which the library of release 0.10.0 sends as one text.
// That text ends with its remedy, and begins with a path that may contain anything.
func splitFolderAdvice(advice string) (cause, remedy string) {
	const separator = "; "
	if i := strings.LastIndex(advice, separator); i >= 0 {
		return advice[:i], advice[i+len(separator):]
	}
	return advice, ""
}
