package profiler

import (
	"fmt"
	"log/slog"
	"reflect"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A new release of the program may change the type of a result that is already stored. An HTTP handler reduces the
// decoding error to a status code, so this file also writes the error to the log and to the record of the message.

// noteMisfit remembers why the stored result of an effect could not be decoded as t, and returns the error for that.
func (a *attempt) noteMisfit(n effectName, t reflect.Type, why error) error {
	err := fmt.Errorf("profiler: the stored result of the effect %q does not fit the type %v: %w", n.name, t, why)

	a.mu.Lock()
	defer a.mu.Unlock()
	a.effects.noteMisfit(n, err)
	return err
}

// unreadMisfit returns the error of a stored result that Effect could not decode in this attempt, or nil. It ignores an
// effect that the handler has since called successfully, with another result type.
func (a *attempt) unreadMisfit() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.effects.unreadMisfit()
}

// reportMisfit logs a result that the handler could not read, and adds it to the error with which the delivery ends.
func (a *attempt) reportMisfit(end *call.End) {
	misfit := a.unreadMisfit()
	if misfit == nil {
		return
	}

	slog.Warn("profiler: a delivery cannot read a stored result; let the type of the result accept its former JSON too",
		"workflow", a.workflow.name, "id", a.id, "error", misfit)

	// The text of a permanent error stays as it is, because later calls of Deliver return it to the program. That does
	// not apply to an HTTP request, whose repetition gets the stored response. Any other error gets the misfit.
	isRequest := a.origin == record.FromRequest
	isReplayed := end.Outcome == call.Permanent && !isRequest
	isMentioned := strings.Contains(end.Error, misfit.Error())
	if end.Outcome != call.Completed && !isReplayed && !isMentioned {
		end.Error += ", after: " + misfit.Error()
	}
	end.Error = record.Cut(end.Error, ledger.MaxError)
}
