package election

import (
	"testing"
)

func TestUnknownEndCauseIsDecodedAsAResignation(t *testing.T) {
	if got := decodeEndCause(uint8(len(EndCauses) + 1)); got != CauseResignation {
		t.Errorf("cause = %q, want %q", got, CauseResignation)
	}
}
