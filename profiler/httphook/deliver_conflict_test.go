package httphook

import (
	"net/http"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The instance recognises a request that was answered with 409 only by this text.
func TestLedgerKnowsTheErrorOfAConflict(t *testing.T) {
	got := statusError(http.StatusConflict).Error()
	if got != codec.Word(record.Conflict, "") {
		t.Errorf("the error of a conflict is %q, want %q", got, codec.Word(record.Conflict, ""))
	}
}
