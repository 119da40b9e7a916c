package httphook

import (
	"net/http"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// The instance recognises a request that was answered with 409 only by this text.
func TestLedgerKnowsTheErrorOfAConflict(t *testing.T) {
	got := statusError(http.StatusConflict).Error()
	if got != ledger.ConflictError {
		t.Errorf("the error of a conflict is %q, want %q", got, ledger.ConflictError)
	}
}
