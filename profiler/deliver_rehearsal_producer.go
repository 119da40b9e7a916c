package profiler

import (
	"context"
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// warnOfBareProducer warns if s is a producer that begins in a rehearsal, and outside any effect. In Interlok a
// producer is the step that sends, but here it only reports, so each run of the handler repeats what it sends.
func (a *attempt) warnOfBareProducer(ctx context.Context, s *Step) {
	if a.rehearsal == nil || s.kind != Producer || !delivery.HasProducerCheck(ctx) {
		return
	}

	// The function of an effect may pass the handler's context in place of its own, so any running effect may be the
	// caller. A producer that merely runs beside an effect is noticed in the last run, which skips the effects.
	around, _ := ctx.Value(effectKey{}).(*effect)
	a.mu.Lock()
	mayBeInEffect := (around != nil && around.attempt == a) || a.effects.hasPermitted()
	a.mu.Unlock()
	if mayBeInEffect {
		return
	}

	a.warnOnceInRehearsal("producer", s.name, fmt.Sprintf("the producer %.200q runs outside any effect, so it runs "+
		"again after each takeover; a Producer only reports, so put what it sends into profiler.Effect", s.name))
}
