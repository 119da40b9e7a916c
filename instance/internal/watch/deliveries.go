package watch

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
)

// RecordStalls stores what a sweep of the messages has found. nil says that the service does not work here.
func (w *Watcher) RecordStalls(found *stuck.Findings) { w.stalls.Store(found) }

// StalledDeliveries returns the problems and the advice about deliveries: those that made no progress at the last
// periodic search, those whose effects are in doubt, and those that have ended but may be half done.
func (w *Watcher) StalledDeliveries(api *messages.API) stuck.Findings {
	swept := w.stalls.Load()
	if swept == nil {
		return stuck.Findings{}
	}
	loose := api.LooseEnds()
	doubts := api.DoubtFindings()
	return stuck.Findings{
		HalfDone: slices.Concat(swept.HalfDone, doubts.HalfDone),
		Problems: slices.Concat(swept.Problems, loose.Problems),
		Advice:   slices.Concat(swept.Advice, loose.Advice, doubts.Advice),
	}
}
