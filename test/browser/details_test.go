//go:build linux

package browser

// checkRetryThatFailsAgain keeps the answer to Retry, although the order is back in the state that it had before.
func (d desk) checkRetryThatFailsAgain() {
	d.fail("again")
	d.eval("location.hash = '#id=again'")
	d.see("steps", "no carrier for again")
	d.cluster.Do("messages", "cancel", "again", "--instance", "a")
	d.see("message-state", "cancelled")
	d.confirm("retry")
	d.see("message-answer", "It may run again")

	const failsAgain = `showMessage({ ...shown, state: "given-up",
		updated: new Date(Date.now() + 1000).toISOString() })`
	d.expect(failsAgain+`, /^It was retried at .*, and has failed since then\.$/.test(at("message-answer").innerText)`,
		"true")
}

// checkFocusOfARowThatLeaves keeps the keyboard in the list when the focused row leaves it.
func (d desk) checkFocusOfARowThatLeaves() {
	d.fail("leaves-1")
	d.fail("leaves-2")
	d.eval("location.hash = '#/messages?search=leaves&state=in-flight'")
	d.awaitTrue("listed.search === 'leaves' && at('found').rows.length === 2")

	d.eval(linkTo("leaves-2") + ".focus()")
	d.cluster.Do("messages", "cancel", "leaves-2", "--instance", "a")
	d.expect("search().then(() => document.activeElement.textContent)", "leaves-1")
	d.cluster.Do("messages", "cancel", "leaves-1", "--instance", "a")
	d.expect("search().then(() => document.activeElement.contains(at('search')) && document.activeElement.tagName)",
		"SECTION")
}

// checkProblemInAnotherZone shows a problem with a time in Tokyo, while the master's warnings are missing.
func (d desk) checkProblemInAnotherZone() {
	d.c.call(d.session, "Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Asia/Tokyo"}, nil)
	const showProblem = `show({ ...known, causes: undefined, warningsUnknown: "there is no master", problems: [{
		code: "in-flight", summary: 'The run "at 2030-01-31T20:00:00Z" waits since 2030-01-31T20:00:00Z.',
	}] })`
	d.expect(showProblem+", at('problems').querySelector('b').textContent",
		`The run "at 2030-01-31T20:00:00Z" waits since 2030-02-01 05:00:00.`)
	d.expect(showProblem+", at('problems-box').offsetTop < at('unheard').offsetTop", "true")
}
