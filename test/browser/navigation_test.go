//go:build linux

package browser

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// desk is the dashboard of a master to which a test delivers messages.
type desk struct {
	*page
	t       *testing.T
	cluster *lab.Cluster
	program *profiler.Profiler
}

// fail delivers a message that stays in flight, because its effect fails. It returns the effect's idempotency key.
func (d desk) fail(id string) (key string) {
	_ = d.program.Workflow("orders").Deliver(d.t.Context(), id, func(ctx context.Context) error { // It fails.
		_, err := profiler.Effect(ctx, "ship", "", func(_ context.Context, given string) (int, error) {
			key = given
			return 0, errors.New("no carrier for " + id)
		})
		return err
	})
	return key
}

// linkTo is an expression for the link to a message in the result of the search.
func linkTo(id string) string {
	return "[...at('found').querySelectorAll('a')].find((a) => a.textContent === " + quote(id) + ")"
}

// goBack returns to the list, and waits until that shows a message.
func (d desk) goBack(id string) {
	d.click("back")
	lab.Wait(d.t, "the list shows "+id, soon, func() bool { return d.eval(linkTo(id)+".checkVisibility()") == "true" })
}

// visit opens the page of a message from the list.
func (d desk) visit(id string) {
	d.goBack(id)
	d.eval(linkTo(id) + ".click()")
	d.see("steps", "no carrier for "+id)
}

// delay holds back the next answer from a path. The promise "held" resolves when that answer has arrived, and
// release() passes it on.
func (d desk) delay(path string) {
	d.eval(`void (window.held = new Promise((hasArrived) => {
		const realAsk = ask;
		window.ask = async (path, options) => {
			if (!path.startsWith(` + quote(path) + `)) return realAsk(path, options);
			window.ask = realAsk;
			const answer = await realAsk(path, options);
			await new Promise((resolve) => { window.release = resolve; hasArrived(); });
			return answer;
		};
	}))`)
}

// TestMovingBetweenMessages checks that nothing of one message's page outlives it, and that a redraw disturbs nobody.
func TestMovingBetweenMessages(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}

	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	a := c.Run(lab.Run{Name: "a"})
	chrome := startChromium(t)
	a.WaitState(admin.StateMaster, soon)
	t.Setenv("INTERLOK_HA_SOCKET", c.Socket("a"))
	program, err := profiler.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	d := desk{chrome.openView(url(t, a), "messages"), t, c, program}
	d.see("master", "a is master")
	d.checkSelection()
	d.checkLateAnswers()
	d.checkConfirmation()
	d.checkFocus()
	d.checkKeyboard()
	d.checkPageOfARun()
	d.checkRetryThatFailsAgain()
	d.checkFocusOfARowThatLeaves()
	d.checkProblemInAnotherZone()
	isRefusedDrain := func(fault string) bool { return strings.HasSuffix(fault, "/v1/drain") }
	if got := slices.DeleteFunc(d.faults(url(t, a)), isRefusedDrain); len(got) > 0 {
		t.Errorf("the page has the faults %q, want none", got)
	}
}

// checkSelection selects a key. That must neither keep the next message from showing, nor a change of its state.
func (d desk) checkSelection() {
	const selectKey = "getSelection().selectAllChildren(at('effects').querySelector('code'))"
	firstKey := d.fail("first")
	secondKey := d.fail("second")

	d.visit("first")
	d.eval(selectKey)
	d.visit("second")
	if got := d.text("message-view"); strings.Contains(got, firstKey) || !strings.Contains(got, secondKey) {
		d.t.Errorf("the page of the second message is %q, want only its own key %s", got, secondKey)
	}

	d.eval(selectKey)
	d.cluster.Do("messages", "cancel", "second")
	d.eval("lookAtMessage()")
	d.see("message-state", "cancelled")
	d.expect("getSelection().toString()", secondKey)
}

// checkLateAnswers opens another message while the answers about the former one are under way.
func (d desk) checkLateAnswers() {
	d.visit("second")
	d.delay("v1/messages/show")
	d.eval("lookAtMessage(), held")
	d.visit("first")
	d.expect("release(), new Promise((r) => setTimeout(r)).then(() => at('message-title').textContent)", "first")

	d.visit("second")
	d.delay("v1/messages/retry")
	d.confirm("retry")
	d.eval("held")
	d.visit("first")
	d.expect("release(), look().then(look).then(() => at('message-answer').textContent)", "")
}

// checkConfirmation clicks Cancel once on each of two messages, and then twice in quick succession.
func (d desk) checkConfirmation() {
	const countPosts = `{
		window.posts = 0;
		const realConfirms = confirms;
		window.confirms = (...args) => realConfirms(...args) && ++posts;
	}`
	d.eval(countPosts)

	d.fail("third")
	d.visit("third")
	d.visit("first")
	d.eval("(async () => {" + clickTwice("cancel", "location.hash = "+linkTo("third")+`.hash;
		while (shown?.id !== "third") await new Promise((resolve) => setTimeout(resolve, 10))`) + "})()")
	d.expect("posts", "0")

	d.eval("at('orders-box').open = true")
	for _, id := range []string{"cancel", "drain", "switchover"} {
		if id != "cancel" {
			// The section about the cache appears later than the view, and would move the button from under the mouse.
			d.show("cluster")
			d.see("caches", "Memory")
		}
		d.eval("setQuestion(null), at(" + quote(id) + ").scrollIntoView()")
		d.doubleClick(id)
		d.expect("posts", "0")
		d.expect("question.id", id)
	}

	d.visit("third")
	d.eval("setQuestion(null), at('cancel').click(), at('cancel').click()")
	d.expect("posts", "0")
}

// doubleClick presses the button of the mouse twice on an element.
func (p *page) doubleClick(id string) {
	box := "at(" + quote(id) + ").getBoundingClientRect()"
	event := map[string]any{"x": p.number(box + ".left + 20"), "y": p.number(box + ".top + 10"), "button": "left"}
	for count := 1; count <= 2; count++ {
		event["clickCount"] = count
		for _, kind := range []string{"mousePressed", "mouseReleased"} {
			event["type"] = kind
			p.c.call(p.session, "Input.dispatchMouseEvent", event, nil)
		}
	}
}

// checkFocus redraws the whole page under each kind of control, while new messages arrive and rows change places.
func (d desk) checkFocus() {
	const redraw = "Promise.all([look(), lookAtHistory(), lookAtCache(), lookAtWorkflows(), search()])"
	d.goBack("third")
	d.expect("document.activeElement.textContent", "third")

	d.eval(redraw)
	for i, control := range []string{
		linkTo("first"), "at('workflows').querySelector('a')", "bars().at(-1)",
	} {
		if strings.HasPrefix(control, "bars") {
			d.show("cluster")
		}
		d.eval("window.control = " + control + ", control.focus()")
		d.fail("newer " + strings.Repeat("x", i))
		if i == 0 {
			d.fail("first")
		}

		d.eval(redraw)
		d.expect("document.activeElement === control && control === "+control, "true")
	}
}

// checkKeyboard presses buttons that then vanish, and one whose order is refused.
func (d desk) checkKeyboard() {
	d.fail("by keyboard")
	d.visit("by keyboard")
	for _, tt := range []struct{ button, state string }{{"cancel", "cancelled"}, {"retry", "in-flight"}} {
		d.confirmByKeyboard(tt.button)
		d.see("message-state", tt.state)
		d.expect("at("+quote(tt.button)+").hidden", "true")
		d.expect("document.activeElement.id", "message-controls")
	}

	d.show("cluster")
	d.confirmByKeyboard("drain")
	d.see("answer", "no other instance may become master")
	d.expect("document.activeElement.id", "drain")
	d.expect(`/^interlok-ha drain .*--force$/.test(at("answer").querySelector("code").textContent)`, "true")
	d.expect(`at("answer").textContent.includes("add --force")`, "false")
	d.see("answer", "Run on a:")
	d.picture("refused drain")
}

// checkPageOfARun follows a durable run through a retry, while the keyboard is on its page.
func (d desk) checkPageOfARun() {
	giveUp(d.t, d.cluster.Socket("a"), "run-1")
	d.eval("search()")
	d.goBack("run-1")
	d.eval(linkTo("run-1") + ".click()")
	d.see("trace-rows", "ship")
	d.expect("document.activeElement.id", "message-title")
	d.expect("[...at('trace-rows').querySelectorAll('bdi')].map((e) => e.textContent).join()", "orders,charge,ship")
	d.expect("at('effects-table').checkVisibility()", "false")
	d.picture("given-up run")

	d.eval("at('cancel').focus(), window.bar = at('trace-rows').querySelector('.track .good')")
	d.confirm("retry")
	d.see("message-answer", "It goes on.")
	d.see("steps", "attempt 2")
	d.expect("document.activeElement.id", "cancel")
	d.expect("bar.isConnected", "true")

	d.visit("first")
	d.expect("at('trace').textContent.includes('charge')", "false")
}
