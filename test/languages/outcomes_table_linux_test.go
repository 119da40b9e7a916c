package languages

import (
	"fmt"
	"slices"
	"strings"
)

// rule is a rule of docs/reference/deliver.md, with a case that shows it.
type rule struct {
	// section is the anchor of the heading under which the rule stands.
	section string
	name    string
	// onlyGo is empty if the languages have the same outcome. Otherwise it is a phrase in the guide's list of what only
	// Go has.
	onlyGo string
	show   func(*trial)
}

var (
	charge = effect("charge")
	ship   = effect("ship")
	// failedShip has an unknown outcome, and rejectedShip a known one.
	failedShip   = effect("ship", fail("the carrier is down"))
	rejectedShip = effect("ship", reject("no such street"))

	cancel = meanwhile(func(r *trial) { r.operate("cancel") })
)

// The phrases of the guide's list.
const (
	givenUpIsPermanent = "a permanent error for a message that is given up"
	ignoresInvalidCall = "may ignore the error of an invalid call"
	innerMessages      = "keeps the outer message"
)

var rules = []rule{
	{section: "stages", name: "a done message runs nothing", show: func(r *trial) {
		r.deliver(charge).want(done, "charge").wantState("done")
		r.deliver(charge).wantSkipped(done)
	}},
	{section: "stages", name: "an active message skips its completed effects", show: func(r *trial) {
		r.deliver(charge, failedShip).want(ordinary, "charge", "ship").wantState("in-flight")
		r.deliver(charge, ship).want(done, "ship").wantResults("charge@1", "ship@2")
	}},
	{section: "stages", name: "a message in progress does not begin again", show: func(r *trial) {
		duplicate := meanwhile(func(r *trial) { r.deliver(charge).wantSkipped(ordinary) })
		r.deliver(duplicate, charge).want(done, "charge")
	}},
	{section: "stages", name: "a bare error leaves the message failed", show: func(r *trial) {
		r.deliver(fail("no database")).want(ordinary).wantState("failed")
		r.deliver(charge).want(done, "charge")
	}},
	{section: "stages", name: "a permanent error is final until a retry", show: func(r *trial) {
		r.deliver(charge, rejectedShip).want(permanent, "charge", "ship").wantState("failed")
		r.deliver(charge, ship).wantSkipped(permanent).wantError("no such street")
		r.operate("retry")
		r.deliver(charge, ship).want(done, "ship")
	}},
	{section: "stages", name: "a cancelled message fails permanently until a retry", show: func(r *trial) {
		r.deliver(charge, failedShip).want(ordinary, "charge", "ship")
		r.operate("cancel")
		r.deliver(charge, ship).wantSkipped(permanent).wantState("cancelled")
		r.operate("retry")
		r.deliver(charge, ship).want(done, "ship")
	}},
	{section: "stages", name: "a cancel interrupts the running effect", show: func(r *trial) {
		r.deliver(effect("charge", cancel, awaitAbort)).want(permanent, "charge").wantState("cancelled")
	}},
	{section: "stages", name: "no effect begins after a cancel", show: func(r *trial) {
		r.deliver(charge, cancel, ignore(ship)).want(permanent, "charge").wantState("cancelled")
	}},
	{section: "stages", name: "a success overrules a cancel", show: func(r *trial) {
		r.deliver(charge, cancel).want(done, "charge").wantState("done")
		r.wantAdvice("cancel-overruled")
	}},

	{section: "limits", name: "an id has 1 to 700 bytes", show: func(r *trial) {
		for _, r.id = range []string{"", strings.Repeat("é", 351)} {
			r.deliver(charge).wantSkipped(ordinary)
		}
		r.wantAdvice("unfinished")

		r.id = strings.Repeat("é", 350)
		r.deliver(charge).want(done, "charge")
	}},
	{section: "limits", name: "a name has at most 200 bytes", show: func(r *trial) {
		longest := strings.Repeat("n", 200)
		r.deliver(effect(longest + "n")).want(ordinary)
		r.deliver(step{Action: "effect", Name: "ship", ID: longest + "n"}).want(ordinary)
		r.deliver(effect(longest)).want(done, longest)

		r.workflow = longest + "n"
		r.deliver(charge).wantSkipped(ordinary)
	}},
	{section: "limits", name: "a message has at most 1,000 effects", show: func(r *trial) {
		var steps []step
		for i := range 1001 {
			steps = append(steps, step{Action: "effect", Name: "ship", ID: fmt.Sprint(i)})
		}
		r.deliver(steps...).want(ordinary, slices.Repeat([]string{"ship"}, 1000)...)
	}},
	{section: "limits", name: "an ignored invalid call", onlyGo: ignoresInvalidCall, show: func(r *trial) {
		r.deliver(charge, ignore(charge)).want(r.either(done, ordinary), "charge")
	}},
	{section: "limits", name: "the results have at most 64 KiB", onlyGo: givenUpIsPermanent, show: func(r *trial) {
		r.deliver(effect("read", text(32<<10)), effect("more", text(32<<10)), ship).
			want(r.either(permanent, ordinary), "read", "more").wantState("given-up")
	}},
	{section: "limits", name: "a handler needs no effect", show: func(r *trial) {
		r.deliver().want(done)
		r.deliver().wantSkipped(done)
	}},

	{section: "results", name: "an unstored result stops all", onlyGo: givenUpIsPermanent, show: func(r *trial) {
		givenUp := r.either(permanent, ordinary)
		r.deliver(ignore(effect("charge", unstorable)), ignore(ship)).want(givenUp, "charge").wantState("given-up")
		r.deliver(charge).wantSkipped(givenUp)
		r.operate("retry")
		r.deliver(charge, ship).want(done, "charge", "ship")
	}},
	{section: "results", name: "the permanent error of an effect is stored", show: func(r *trial) {
		r.deliver(ignore(rejectedShip), fail("no database")).want(ordinary, "ship")
		r.deliver(ship).want(permanent).wantError("no such street")
	}},
	{section: "results", name: "only an effect that has failed may be called again", show: func(r *trial) {
		r.deliver(ignore(failedShip), ship, ship).want(ordinary, "ship", "ship").wantResults("ship@1")
	}},
	{section: "results", name: "an effect inside an effect is skipped too", show: func(r *trial) {
		r.deliver(effect("book", charge, fail("full"))).want(ordinary, "book", "charge")
		r.deliver(effect("book", charge)).want(done, "book").wantResults("charge@1", "book@2")
	}},
	{section: "results", name: "an ignored error can be found", show: func(r *trial) {
		bonus := effect("bonus", reject("no bonus today"))
		r.deliver(charge, ignore(failedShip), ignore(bonus)).want(done, "charge", "ship", "bonus").wantState("done")
		for _, text := range []string{"the carrier is down", "no bonus today"} {
			r.wantOutput(r.operate("show"), text)
			r.wantListed("--search", text)
		}
	}},

	{section: "inner-messages", name: "an inner message has its own record", show: func(r *trial) {
		r.deliver(inner("row-1", charge), fail("no database")).want(ordinary, "charge")
		r.deliver(inner("row-1", charge)).want(done)
	}},
	{section: "inner-messages", name: "an ignored inner message", onlyGo: innerMessages, show: func(r *trial) {
		r.deliver(ignore(inner("row-1", failedShip))).want(r.either(permanent, done), "ship")
	}},

	{section: "remember", name: "cache rm forgets an id", show: func(r *trial) {
		r.deliver(charge).want(done, "charge")
		r.cli("cache", "rm", r.id)
		r.deliver(charge).want(done, "charge")
	}},

	{section: "what-status-reports", name: "an effect that is left out", show: func(r *trial) {
		r.deliver(charge, failedShip).want(ordinary, "charge", "ship")
		r.deliver(ship).want(done, "ship")
		r.wantListed("--state", "unfinished")
	}},
	{section: "what-status-reports", name: "an effect with an unknown outcome", show: func(r *trial) {
		r.deliver(failedShip).want(ordinary, "ship")
		r.operate("cancel")
		r.wantListed("--state", "in-doubt")
	}},
	{section: "what-status-reports", name: "an effect after the success", show: func(r *trial) {
		r.deliver(charge, later(ship)).want(done, "charge")
		r.wantAdvice("unfinished")
	}},

	{section: "rare-cases", name: "the handler returns before its effect", show: func(r *trial) {
		r.deliver(forgotten("charge")).want(ordinary, "charge")
		r.deliver(charge).want(done).wantResults("charge@1")
	}},
	{section: "rare-cases", name: "two workflows use one id", show: func(r *trial) {
		r.deliver(charge).want(done, "charge")
		r.workflow += "-other"
		r.deliver(charge).want(done, "charge")
		r.deliver(charge).wantSkipped(done)
	}},
	{section: "rare-cases", name: "a joined error gets another try", show: func(r *trial) {
		r.deliver(join(effect("bonus", reject("no bonus")), failedShip)).want(ordinary, "bonus", "ship")
	}},
}

// stopRules are all shown during one planned stop, which begins when each has reached beginStop.
var stopRules = []rule{
	{name: "a new message is refused", show: func(r *trial) {
		r.awaitStop()
		r.deliver(charge).wantSkipped(ordinary).wantSignalled(true)
	}},
	{name: "a done message is still skipped", show: func(r *trial) {
		r.deliver(charge).want(done, "charge")
		r.awaitStop()
		r.deliver(charge).wantSkipped(done).wantSignalled(false)
	}},
	{name: "a running effect finishes its message", show: func(r *trial) {
		r.deliver(effect("book", beginStop, charge)).want(done, "book", "charge").wantSignalled(false)
	}},
	{name: "no further effect begins", show: func(r *trial) {
		r.deliver(effect("charge", beginStop), ship).want(ordinary, "charge").wantSignalled(true)
	}},
	{name: "an ignored refusal", show: func(r *trial) {
		r.deliver(beginStop, ignore(ship)).want(ordinary).wantSignalled(true)
	}},
	{name: "a permanent error after a refusal", show: func(r *trial) {
		r.deliver(beginStop, ignore(ship), reject("not shipped")).want(ordinary).wantSignalled(true)
	}},
	{name: "an error of the handler", show: func(r *trial) {
		r.deliver(beginStop, fail("no database")).want(ordinary).wantSignalled(false)
	}},
	{name: "only the outer message waits", show: func(r *trial) {
		r.deliver(effect("book", beginStop, inner("row-1", charge))).want(ordinary, "book").wantSignalled(true)
	}},
}

var beginStop = meanwhile((*trial).awaitStop)
