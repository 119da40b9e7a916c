package profiler

import (
	"context"
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// warnOfBareProducer warns during a rehearsal if the step s is a Producer that begins outside any effect. Such a step
// sends its message again in each run of the handler, because completed effects are skipped, but completed Producer
// steps are not. That may surprise users of the Java server Interlok.
func (a *attempt) warnOfBareProducer(ctx context.Context, s *Step) {
	if a.rehearsal == nil || s.kind != Producer || !delivery.HasProducerCheck(ctx) {
		return
	}

	// ctx does not always show that the producer was called inside an effect, because the effect's function may pass on
	// the handler's context instead of its own. So there is no warning while any effect is running. If that effect is
	// unrelated and merely runs in parallel, the warning still comes in the rehearsal's last run, in which all effects
	// are skipped.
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
