package ledger

import (
	"errors"
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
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

// maxErrorWithoutRoom limits the error that a record gets beyond the store's memory, in bytes.
const maxErrorWithoutRoom = 200

// endWithoutRoom ends an attempt whose last save has failed for lack of memory, and returns any other saveErr as it is.
// The message keeps the record that the store has. It is given up if that lacks the outcome of an effect.
//
// That is not decided sooner, because memory may become free, and a message that succeeds needs no results.
func (l *Ledger) endWithoutRoom(r *reservation, saveErr error) (Answer, error) {
	if !errors.Is(saveErr, cachetypes.ErrNoMemory) {
		return Answer{}, saveErr
	}

	stored := l.store.Load(r.Key)
	if stored.Stage() != record.StageActive {
		return Answer{}, saveErr
	}
	stored.MarkAttempt(record.AttemptEnded)
	stored.Crashes = 0
	stored.Failure = codec.FailureOf(record.Cut(r.Error, maxErrorWithoutRoom))
	stored.Overdraws = true

	r.Record = stored
	if r.unsavedEffect != "" {
		const why = "the cache was full after the effect %.64q had run; raise failover.cache.max.bytes"
		r.giveUpForResult(fmt.Sprintf(why, r.unsavedEffect))
	}

	if l.saveIdle(&r.Record) != nil || !r.LacksResult() {
		return Answer{}, saveErr
	}
	return Answer{State: AnswerPermanent, Error: r.Error, SetAside: true, term: r.term}, nil
}
