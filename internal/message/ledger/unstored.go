package ledger

import (
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// If the result of an effect cannot be stored, each further delivery would run that effect again. So its message is
// given up at once, even if the program dies before it ends the delivery. Neither its source nor a limit matters.

// giveUpForResult gives the message up, because it or an inner message lacks a result.
func (r *reservation) giveUpForResult(why string) {
	if r.Stage() == record.StageActive {
		r.MoveTo(record.StageGivenUp, record.OnUnstoredResult)
		r.Failure = codec.FailureOf(record.Cut(codec.Word(record.UnstoredResult, why), MaxError))
	}
}
