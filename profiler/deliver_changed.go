package profiler

import (
	"log/slog"
	"math"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// A repetition of an HTTP request may differ from the first try, and is then refused with 422. If the first try has
// charged a card and then failed, that refusal leaves the order half done. This file reports such refusals in the log
// and to the instance.

// reportChangedRequest reports that an unfinished request with effects has come again with another fingerprint.
func (a *attempt) reportChangedRequest() {
	if a.exchange == nil || !a.exchange.ReportsChange {
		return
	}

	s := a.workflow
	if omitted, isDue := s.profiler.deliveries.changedRequests.admit(s.name, math.MaxInt); isDue {
		slog.Warn("httphook: an unfinished request with effects has got 422, because its repetition differs; "+
			"the caller has to repeat the same request; if only the encoding differs, such as the id of JSON-RPC "+
			"or the order of a map, let httphook.Options.Fingerprint return the whole decoded request",
			"workflow", s.name, "id", a.id, "omitted", omitted)
	}

	// Unlike the log, the instance receives every refusal, because an operator may just have cleared the advice.
	a.reportMistake(ledger.ChangedRequest, "", "")
}
