package profiler

import (
	"fmt"
	"log/slog"
	"reflect"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/message/storedjson"
)

// A new release of the program may change the type of a result that is already stored. An HTTP handler reduces the
// decoding error to a status code, so this file also writes the error to the log and to the record of the message.

// misfit is the error of a stored result that could not be decoded into the type that the handler expects.
type misfit struct {
	// err is what Effect has returned. Its text may quote the result, which may be a secret.
	err error
	// text describes the same error without quoting any part of the result.
	text string
}

// noteMisfit remembers why the stored result of an effect could not be decoded as t, and returns the error for that.
func (a *attempt) noteMisfit(n effectName, t reflect.Type, why error) error {
	what := fmt.Sprintf("profiler: the stored result of the effect %q does not fit the type %v", n.name, t)
	m := &misfit{err: fmt.Errorf("%s: %w", what, why), text: what + ": " + storedjson.WithoutValue(why, t)}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.effects.noteMisfit(n, m)
	return m.err
}

// unreadMisfit returns the error of a stored result that Effect could not decode in this attempt, or nil. It ignores an
// effect that the handler has since called successfully, with another result type.
func (a *attempt) unreadMisfit() *misfit {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.effects.unreadMisfit()
}

// reportMisfit logs a result that the handler could not read, and adds it to the error with which the delivery ends.
func (a *attempt) reportMisfit(end *call.End) {
	m := a.unreadMisfit()
	if m == nil {
		return
	}

	slog.Warn("profiler: a delivery cannot read a stored result; let the type of the result accept its former JSON too",
		"workflow", a.workflow.name, "id", a.id, "error", m.text)

	// The text of a permanent error stays as it is, because later calls of Deliver return it to the program. That does
	// not apply to an HTTP request, whose repetition gets the stored response. Any other error gets the description of
	// the misfit, which quotes no part of the result.
	isRequest := a.origin == record.FromRequest
	isReplayed := end.Outcome == call.Permanent && !isRequest
	if end.Outcome != call.Completed && !isReplayed {
		if strings.Contains(end.Error, m.err.Error()) {
			end.Error = strings.ReplaceAll(end.Error, m.err.Error(), m.text)
		} else {
			end.Error += ", after: " + m.text
		}
	}
	end.Error = record.Cut(end.Error, ledger.MaxError)
}
