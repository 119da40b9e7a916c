//go:build linux

package browser

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// deliverUntilTheEnd delivers an order whose step ship lasts until the returned function is called.
func deliverUntilTheEnd(t *testing.T, socket, id string) (end func()) {
	t.Setenv("INTERLOK_HA_SOCKET", socket)
	program, err := profiler.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		ended <- program.Workflow("orders").Deliver(ctx, id, func(inner context.Context) error {
			_, err := profiler.Effect(inner, "ship", "", func(context.Context, string) (int, error) {
				<-ctx.Done()
				return 0, ctx.Err()
			})
			return err
		})
	}()
	return func() {
		cancel()
		<-ended
	}
}

// TestSlaveWatchesTheMasterDie kills the master while a step runs, and three runs wait.
func TestSlaveWatchesTheMasterDie(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}

	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	a := c.Start("a")
	a.WaitState(admin.StateMaster, soon)
	b := c.Start("b")
	chrome := startChromium(t)
	b.WaitState(admin.StateSlave, soon)

	approvals := flow.Define("approvals", func(ctx context.Context, _ string) (string, error) {
		return "", flow.Sleep(ctx, 10*soon)
	})
	defer runWorkflow(t, c.Socket("a"), approvals)()
	for n := range 3 {
		run := flowapi.Run{Workflow: "approvals", ID: fmt.Sprint("r-", n), Input: []byte(`""`)}
		if err := flowclient.New(c.Socket("a")).Start(t.Context(), run); err != nil {
			t.Fatal(err)
		}
	}
	deliverOrder(t, c.Socket("a"), "quick", "1", nil)
	defer deliverUntilTheEnd(t, c.Socket("a"), "long")()

	// The slave says what the master says.
	p := chrome.open(url(t, b) + "/#id=long&token=" + token)
	p.see("steps", "in-progress")
	p.awaitTrue("shown.ageMs > 3000")
	if page := p.text("message-body"); strings.Contains(page, "in-doubt") {
		t.Errorf("the slave says %q, want no doubt about a step that runs", page)
	}

	p.expect("showMessage({ ...shown, maybeRunning: true }), "+
		"at('message-facts').innerText.includes('possibly running')",
		"true")

	a.KillHard()
	b.WaitState(admin.StateMaster, soon)
	deliverOrder(t, c.Socket("b"), "long", "2", nil)
	p.see("message-state", "done")
	p.see("trace-rows", "attempt 1 on a interrupted")
	p.see("trace-rows", "ship interrupted")
	p.picture("interrupted")

	// The bars of the attempt and of its step end where the takeover begins.
	p.size(1280, "light")
	p.eval(`window.boxes = [...at("trace-rows").children].slice(1)
		.map((row) => row.querySelector(".track i:last-child").getBoundingClientRect())`)
	p.expect("boxes[1].width > 10 && [0, 1].every((i) => Math.abs(boxes[i].right - boxes[2].left) < 10)", "true")

	// An attempt whose end is unknown has no duration, and the pause after it has a legend.
	p.expect(`{
		const unknown = { interrupted: { time: undefined }, "in-doubt": { tookUs: undefined } };
		const story = shown.story.map((e) => ({ ...e, ...unknown[e.type] }));
		drawTrace({ ...shown, story });
		at("trace-rows").children[1].lastChild.textContent + " " + at("trace-cut").checkVisibility();
	}`, "unknown true")

	// The step of a run also lasts until the interruption.
	p.expect(`traceRows({ workflow: "w", state: "done", started: "2030-01-01T00:00:00Z", timeline: [
		{ type: "in-doubt", step: "ship#1", time: "2030-01-01T00:00:01Z" },
		{ type: "interrupted", time: "2030-01-01T00:00:15Z" },
	] }, 0)[1].bars.map(({ from, to }) => to - from).join()`, "14000")

	// The profile has the order that the dead master has completed, and the runs that it has left.
	p.show("profile")
	const row = "profile?.steps.find((row) => !row.step && row.workflow === %q)"
	p.awaitTrue(fmt.Sprintf(row, "approvals") + "?.open === 3")
	p.awaitTrue("(row => row?.runs - row?.failures === 2)(" + fmt.Sprintf(row, "orders") + ")")
}
