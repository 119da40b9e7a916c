package report

import "strings"

// Interrupted reports whether the error of a workflow says that it has failed because a permit had expired. Programs of
// release 0.10.0 and earlier send that only in the text of the error.
func Interrupted(failure string) bool { return strings.HasPrefix(failure, ErrNoTime.Error()) }
