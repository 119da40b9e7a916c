package history

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// wasInterrupted reports whether the stored error of an attempt says that a planned stop has interrupted it. Release
// 0.10.0 and its libraries record that only in the text of the error.
func wasInterrupted(storedError string) bool {
	isUnrecorded := strings.HasSuffix(storedError, delivery.ErrUnrecorded.Error())
	return isUnrecorded && !strings.Contains(storedError, ledger.ErrUndoOwed.Error())
}
