package profiler

import "cmp"

// gate says whether further work may begin in an attempt. The attempt's mutex guards it.
type gate struct {
	// ended says that the handler has returned.
	ended bool
	// refusalErr is why the cluster has refused or interrupted an effect. No further one begins then.
	refusalErr error
	// givenUpErr is the first error of work that has happened, but cannot count as done. Nothing begins after that.
	givenUpErr error
}

// end records that the handler has returned.
func (g *gate) end() { g.ended = true }

func (g *gate) handlerHasReturned() bool { return g.ended }

// refuse records that the cluster has refused or interrupted an effect. The first reason is kept, and nil records
// nothing.
func (g *gate) refuse(why error) { g.refusalErr = cmp.Or(g.refusalErr, why) }

// replaceRefusal gives a refusal another reason. It does nothing if there has been no refusal.
func (g *gate) replaceRefusal(why error) {
	if g.refusalErr != nil {
		g.refusalErr = why
	}
}

// whyRefused returns the reason of the refusal, or nil.
func (g *gate) whyRefused() error { return g.refusalErr }

// giveUp lets nothing further begin. That counts as a refusal too.
func (g *gate) giveUp(why error) {
	g.givenUpErr = cmp.Or(g.givenUpErr, why)
	g.refuse(why)
}

// whyGivenUp returns why the attempt is given up, or nil.
func (g *gate) whyGivenUp() error { return g.givenUpErr }
