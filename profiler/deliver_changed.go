package profiler

import (
	"log/slog"
	"math"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// If a caller repeats an HTTP request with the same idempotency key but other content, the repetition is refused with
// 422. If the first try has charged a card and then failed, that refusal leaves the order half done. This file reports
// such refusals in the log and to the instance.

// reportChangedRequest reports that a client has repeated a request with different content. It applies only if the
// request is unfinished, and has already begun an effect.
func (d *deliveryFacts) reportChangedRequest() {
	if d.exchange == nil || !d.exchange.ReportsChange {
		return
	}

	s := d.workflow
	if omitted, isDue := s.profiler.deliveries.changedRequests.admit(s.name, math.MaxInt); isDue {
		slog.Warn("httphook: an unfinished request with effects has got 422, because its repetition differs; "+
			"the caller has to repeat the same request; if only the encoding differs, such as the id of JSON-RPC "+
			"or the order of a map, let httphook.Options.Fingerprint return the decoded request without that id",
			"workflow", s.name, "id", d.id, "omitted", omitted)
	}

	// The instance shows refusals as advice in its status. An operator can clear that advice, and the next refusal has
	// to bring it back. So this report, unlike the warning above, is not rate-limited.
	d.reportMistake(call.ChangedRequest, "", "")
}
