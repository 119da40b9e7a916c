//go:build linux

package browser

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// giveUp plays a program whose run charges, and is then given up.
func giveUp(t *testing.T, socket, id string) {
	t.Helper()
	c, tasks := flowclient.New(socket), make(chan flowapi.Task, 100)
	t.Cleanup(c.CloseIdleConnections)
	go func() {
		work := flowapi.Work{Workflows: []flowapi.Workflow{{Name: "orders"}}}
		_ = c.Work(t.Context(), work, func(task flowapi.Task) error {
			if task.Type == flowapi.TaskRun {
				tasks <- task
			}
			return nil
		})
	}()

	// A test may have started the run itself, with another input.
	err := c.Start(t.Context(), flowapi.Run{Workflow: "orders", ID: id, Input: []byte(quote(hostile))})
	if err != nil && admin.KindOf(err) != admin.KindDiffers {
		t.Fatal(err)
	}
	lab.Wait(t, "the run has begun", soon, func() bool { return len(tasks) > 0 })
	attempt := (<-tasks).Attempt
	for _, r := range []flowapi.Report{
		{Op: flowapi.OpBegin, Step: "charge#1"},
		{Op: flowapi.OpComplete, Step: "charge#1", Result: []byte("12345678901234567890")},
		{Op: flowapi.OpBegin, Step: "ship#1"},
		{Op: flowapi.OpFail, Step: "ship#1", Error: "\u202e" + hostile, Retry: flowapi.Retry{Attempts: 1}},
	} {
		r.Attempt = attempt
		if _, err := c.Report(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
}

// TestMessages finds a run on a slave, and retries and cancels it on the master, by page and command line.
func TestMessages(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	const id = "../注文 &#+%" + hostile
	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	chrome := startChromium(t)
	a := c.Run(lab.Run{Name: "a"})
	a.WaitState(admin.StateMaster, soon)
	b := c.Run(lab.Run{Name: "b"})
	c.Settled(soon, a, b)
	giveUp(t, c.Socket("a"), id)
	lab.Wait(t, "the slave lists the run", soon, func() bool {
		return strings.Contains(c.Do("messages", "ls", "--state", "given-up", "--instance", "b"), "orders")
	})
	got := c.Do("messages", "show", id, "--instance", "b")
	if !strings.Contains(got, "completed: 12345678901234567890") {
		t.Errorf("show on the slave:\n%s", got)
	}

	p := chrome.openView(url(t, b), "messages")
	p.see("found", id)
	p.write("search", "nothing")
	p.see("found-note", "No message was found.")
	p.write("search", "注文")
	p.see("found-note", "This is a copy")
	p.expect("foundNote({ messages: [], matches: 0, labelsDropped: 2 }).join()",
		"No message was found. The search may have missed 2 messages whose labels were dropped to save memory.")
	p.see("found", id)
	p.fits()
	p.picture("search")
	p.eval("document.querySelector('#found a').click()")
	p.see("message-title", id)
	p.see("steps", "12345678901234567890")
	p.see("steps", `\u202e`+hostile)
	p.see("message-note", "The master's page")
	p.fits()
	p.picture("message")
	const spans = `[...document.querySelectorAll('.track i')].map((i) => i.getBoundingClientRect().right -
		i.parentNode.getBoundingClientRect().right).reduce((a, b) => Math.max(a, b))`
	if beyond := p.number(spans); beyond < -1 || beyond > 1 {
		t.Errorf("the last bar ends %v pixels from the end of the timeline", beyond)
	}

	master := chrome.openUnlocked(url(t, a))
	master.see("problems", "list given-up")
	master.eval("location.hash = " + quote(p.eval("location.hash")))
	master.see("message-state", "given-up")
	lab.Wait(t, "the button works", soon, func() bool {
		return master.eval("document.getElementById('retry').disabled") == "false"
	})
	master.confirm("retry")
	master.see("message-answer", "It goes on.")
	p.see("steps", "attempt 2")
	c.Do("messages", "cancel", id, "--instance", "a")
	master.see("message-state", "cancelled")
	master.see("message-answer", "It was retried at ")
	master.expect("at('message-answer').textContent.includes('goes on')", "false")
	// A cancelled run accepts only the kind of cancel that spares compensations.
	master.confirm("cancel")
	master.see("message-answer", "It is cancelled.")
	p.see("message-state", "cancelled")
	// The answer to a retry that keeps the cancel outlasts the end of the run.
	master.eval(`const realFetch = fetch;
		window.fetch = async (to, options) => String(to).endsWith("/retry") ?
			Response.json({ ...shown, state: "running", keepsCancel: true }) : realFetch(to, options)`)
	master.confirm("retry")
	master.see("message-answer", "It keeps its cancel")
	if master.eval("showMessage(shown), at('message-answer').textContent") == "" {
		t.Error("the answer to the retry has vanished")
	}
	if got := append(p.faults(url(t, b)), master.faults(url(t, a))...); len(got) > 0 {
		t.Errorf("the pages: %q", got)
	}
	if got := p.eval("document.images.length"); got != "0" {
		t.Errorf("the page has %s images", got)
	}
}
