package flowapi

import (
	"fmt"
	"strconv"
	"strings"
)

// KeylessPrefix begins the key that the command line makes up for a signal that was sent without one.
const KeylessPrefix = "keyless-"

// If the value of a signal does not fit its type, the error of the OpGiveUp has the signal's name between these two
// texts.
const (
	misfitPrefix = "the value of "
	misfitSuffix = " does not fit its type: "
)

// MisfitReason returns the reason for giving a run up because a signal, written as NAME#n, cannot be decoded. After a
// retry of such a run, Task.Replacements has the signals that could replace this one.
func MisfitReason(signal string, cause error) string {
	return fmt.Sprintf("%s%s%s%v", misfitPrefix, signal, misfitSuffix, cause)
}

// MisfitIn returns the signal that a [MisfitReason] names, or "" for any other reason. A report and a stored run have
// the signal only in that sentence, as docs/reference/workflows.md specifies.
func MisfitIn(reason string) string {
	rest, hasPrefix := strings.CutPrefix(reason, misfitPrefix)
	signal, _, hasSuffix := strings.Cut(rest, misfitSuffix)
	if !hasPrefix || !hasSuffix {
		return ""
	}
	return signal
}

// SplitSignal returns the two parts of NAME#n. The number is 0 if the signal has another form.
func SplitSignal(signal string) (name string, number int) {
	i := strings.LastIndexByte(signal, '#')
	if i < 0 {
		return signal, 0
	}
	number, _ = strconv.Atoi(signal[i+1:])
	return signal[:i], number
}
