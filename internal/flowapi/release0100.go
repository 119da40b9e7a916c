package flowapi

import "strings"

// Up to release 0.10.0, a run stores only as a sentence which signal does not fit. Only this file takes it apart.

// MisfitIn returns the signal that a [MisfitReason] names, or "" for any other reason.
func MisfitIn(reason string) string {
	rest, hasPrefix := strings.CutPrefix(reason, misfitPrefix)
	signal, _, hasSuffix := strings.Cut(rest, misfitSuffix)
	if !hasPrefix || !hasSuffix {
		return ""
	}
	return signal
}
