//go:build linux

package browser

import (
	"context"
	"testing"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// runWorkflow runs a program with a workflow on a master, and returns a function that stops the program.
func runWorkflow(t *testing.T, socket string, workflow *flow.Workflow[string, string]) (stop func()) {
	t.Setenv("INTERLOK_HA_SOCKET", socket)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- flow.Run(ctx, workflow) }()
	return func() {
		cancel()
		<-ended // The master may be gone, which is an error.
	}
}

func TestReaderOnASlaveSeesNoValuesAndNoButtons(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}

	const readerToken = "fedcba9876543210fedcba9876543210"
	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15",
		"failover.admin.reader.token.file="+privateFile(t, []byte(readerToken)))...)
	c.Start("a").WaitState(admin.StateMaster, soon)
	b := c.Start("b")
	chrome := startChromium(t)
	b.WaitState(admin.StateSlave, soon)

	defer runWorkflow(t, c.Socket("a"), flow.Define("orders", func(ctx context.Context, _ string) (string, error) {
		return flow.Step(ctx, "charge", func(context.Context) (string, error) { return "private result", nil })
	}))()
	run := flowapi.Run{Workflow: "orders", ID: "r-1", Input: []byte(`"private input"`)}
	if err := flowclient.New(c.Socket("a")).Start(t.Context(), run); err != nil {
		t.Fatal(err)
	}

	p := chrome.open(url(t, b) + "/#token=" + readerToken)
	p.see("token-note", "This token only reads")
	p.see("caches", "Copy on b")
	p.see("cache-note", "or the other copies")

	// The buttons are hidden from the start, so that they do not flash before the first answer.
	p.expect(`fetch("").then((page) => page.text()).then((html) =>
		new DOMParser().parseFromString(html, "text/html").getElementById("message-controls").hidden)`, "true")
	p.expect("at('orders-box').checkVisibility()", "false")
	p.show("profile")
	p.see("profile", "r-1")
	p.eval("location.hash = '#id=flow/orders/r-1'")
	p.see("message-state", "done")
	p.see("steps", "charge")
	p.expect("at('message-controls').checkVisibility()", "false")
	p.picture("reader")

	const mentionsAValue = `Promise.all([
		"v1/messages/show?id=r-1", "v1/messages/show?id=r-1&brief=true", "v1/messages", "v1/profile", "v1/status",
	].map((path) => ask(path))).then((answers) => JSON.stringify(answers).includes("private"))`
	p.expect(mentionsAValue, "false")
	p.expect("ask('v1/messages?search=private&deep=true&inLabels=true').then((page) => page.matches)", "0")
	if got := p.faults(url(t, b)); len(got) > 0 {
		t.Errorf("the page has the faults %q, want none", got)
	}

	p.write("token", token)
	p.see("steps", "private input")
	p.see("steps", "private result")
	p.expect(mentionsAValue, "true")
	p.awaitTrue("!at('message-controls').hidden")
}
