//go:build linux

package browser

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// importOrders fills the cache with done messages: first the orders o-1 to o-500, and then others.
func importOrders(t *testing.T, socket string, total int) {
	t.Helper()
	var lines bytes.Buffer
	encoder := json.NewEncoder(&lines)
	began := time.Now().Add(-time.Hour).UnixMilli()

	for n := 1; n <= total; n++ {
		m := codec.Envelope{ID: fmt.Sprint("o-", n), Workflow: "orders", State: codec.Done, Updated: began + int64(n)}
		if n > 500 {
			m.ID = fmt.Sprint("x", n)
		}

		value, err := m.MarshalBinary()
		line := admin.CacheLine{Cache: "FAILOVER_CACHE", Key: m.ID, Encoding: "base64"}
		line.Value = new(base64.StdEncoding.EncodeToString(value))
		if err := errors.Join(err, encoder.Encode(line)); err != nil {
			t.Fatal(err)
		}

		if n%10_000 == 0 || n == total {
			if _, err := adminclient.New(socket).CacheImport(t.Context(), "", lines.Bytes(), soon); err != nil {
				t.Fatal(err)
			}
			lines.Reset()
		}
	}
}

// TestClusterWith100000Messages uses the dashboard of a full cache, while the master changes and the others stop.
func TestClusterWith100000Messages(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}

	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=25", "failover.quorum=2", clusterKey)...)
	all := []*lab.Instance{c.Start("a"), c.Start("b"), c.Start("c")}
	chrome := startChromium(t)
	master := c.Settled(soon, all...)
	importOrders(t, c.Socket(master.Name), 100_000)
	successor, viewer := c.Others(master)[0], c.Others(master)[1]
	viewer.WaitStatus("a full copy", soon, func(s admin.Status) bool { return s.Cache.Entries >= 100_000 })

	p := chrome.open(url(t, viewer))
	p.size(390, "light")
	p.see("token-note", "Without the token")
	p.checkToken()
	p.checkViews()
	p.checkPages()
	p.checkWaitingRun(t, c.Socket(master.Name))
	p.checkRowsStayCurrent(t, c, master, successor)
	p.checkLabels()
	p.checkBars(master.Name, successor.Name)
	p.checkProfileAcrossMasters(master.Name, successor.Name)
	p.checkTwoClicksFromTheSpike(t, c.Socket(successor.Name))

	// Instances that stop gracefully are no longer peers.
	p.write("token", "")
	p.show("cluster")
	for _, i := range []*lab.Instance{master, successor} {
		i.Signal(syscall.SIGTERM)
		i.Exit(soon)
	}
	p.see("instances", master.Name+"stopped")
	p.see("instances", successor.Name+"stopped")
	p.reload()
	p.see("instances", master.Name+"stopped")
	p.see("instances", successor.Name+"stopped")
	p.awaitTrue("at('problems-locked').checkVisibility()")
	p.see("problems-locked", "The token reveals the details and the remedies.")
	p.picture("stopped")
}

// checkViews visits each view on a phone. A reload and the browser's way back have to keep the view.
func (p *page) checkViews() {
	const shownViews = "[...document.querySelectorAll('[id$=-view]')].filter((e) => !e.hidden).map((e) => e.id).join()"
	for _, tt := range []struct{ view, id, text string }{
		{"cluster", "caches", "100,000 entries"},
		{"profile", "profile-note", "No workflow has run"},
		{"messages", "found-note", "1 to 20 of 100,000"},
	} {
		p.show(tt.view)
		p.see(tt.id, tt.text)
		p.expect("location.hash", "#/"+tt.view)
		p.expect(shownViews, tt.view+"-view")
		p.picture("large " + tt.view)

		p.fits()
		if height := p.number("document.documentElement.scrollHeight"); height > 2500 {
			p.c.t.Errorf("on a phone the view %s is %v pixels long, want at most 2500", tt.view, height)
		}
	}

	p.reload()
	p.see("found-note", "1 to 20 of 100,000")
	p.eval("history.back()")
	p.awaitTrue(shownViews + " === 'profile-view'")
}

// checkPages searches for an id that is a part of 110 newer ones, and reads all pages.
func (p *page) checkPages() {
	const ids = "[...at('found').rows].map((row) => row.cells[0].textContent)"
	p.show("messages")
	p.write("search", "o-1")
	p.see("found-note", "1 to 20 of 111")
	p.expect(ids+".slice(0, 2).join()", "o-1,o-199")
	p.expect("location.hash", "#/messages?search=o-1")
	p.picture("first page")

	p.eval("window.seen = " + ids + ", at('next-page').focus()")
	for first := 21; first <= 111; first += 20 {
		p.enter()
		p.see("found-note", fmt.Sprintf("%d to %d of 111", first, min(first+19, 111)))
		p.eval("seen.push(..." + ids + ")")
	}
	p.expect("new Set(seen).size + ' ' + seen.at(-1)", "111 o-10")
	p.expect("at('next-page').hidden + ' ' + document.activeElement.id", "true pages")

	// The way back from a message leads to the same page.
	p.eval(linkTo("o-10") + ".click()")
	p.see("message-state", "done")
	p.click("back")
	p.see("found-note", "101 to 111 of 111")
	p.click("first-page")
	p.see("found-note", "1 to 20 of 111")
}

// checkWaitingRun opens a run that waits for a signal with a deadline.
func (p *page) checkWaitingRun(t *testing.T, socket string) {
	t.Setenv("INTERLOK_HA_SOCKET", socket)
	approvals := flow.Define("approvals", func(ctx context.Context, _ int) (bool, error) {
		return flow.Signal[bool]("approved").Receive(ctx, 48*time.Hour)
	})

	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- flow.Run(ctx, approvals) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("the program has ended with the error %v, want none", err)
		}
	}()
	run := flowapi.Run{Workflow: "approvals", ID: "r-1", Input: []byte("1")}
	if err := flowclient.New(socket).Start(ctx, run); err != nil {
		t.Fatal(err)
	}

	p.write("search", "r-1")
	p.see("found", "waiting")
	p.eval(linkTo("r-1") + ".click()")
	p.see("message-facts", "(wait for approved)")
	const deadline = `Date.parse(at("message-facts").textContent.match(/Deadline(.{19})/)[1])`
	p.expect("Math.round(("+deadline+" - Date.now()) / 3600000)", "48")
	p.see("steps", "wait for approvedwaiting")
	p.picture("waiting run")

	const text = "at('message-view').innerText"
	p.expect(text+".includes('sleep')", "false")
	p.expect(text+`.replace(/\d{4}-\d\d-\d\d \d\d:\d\d:\d\d/g, "").match(/.*\d:\d\d.*/g)?.join() || ""`, "")
}

// lateID is the id of an order that one master begins, and the next one completes.
const lateID = "7d4a4e9b-a1c5-4b6d-9e8f-3f2b8c1e9a71"

// deliverOrder delivers an order to a master. Its last effect has the given outcome.
func deliverOrder(t *testing.T, socket, id, order string, outcome error) {
	t.Setenv("INTERLOK_HA_SOCKET", socket)
	program, err := profiler.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	effect := func(ctx context.Context, name string, takes time.Duration, outcome error) error {
		_, err := profiler.Effect(ctx, name, "", func(context.Context, string) (int, error) {
			time.Sleep(takes)
			return 1, outcome
		})
		return err
	}
	err = program.Workflow("orders").Deliver(t.Context(), id, func(ctx context.Context) error {
		profiler.Label(ctx, "order", order)
		profiler.Label(ctx, "note", hostile)
		if err := effect(ctx, "charge", 40*time.Millisecond, nil); err != nil {
			return err
		}
		return effect(ctx, "ship", 80*time.Millisecond, outcome)
	})
	if !errors.Is(err, outcome) {
		t.Fatalf("the delivery of %s has returned %v, want %v", id, err, outcome)
	}
}

// checkRowsStayCurrent watches a row of a search while the master changes, and its message ends.
func (p *page) checkRowsStayCurrent(t *testing.T, c *lab.Cluster, master, successor *lab.Instance) {
	p.show("messages")
	p.write("search", "7d4a")
	p.see("found-note", "No message was found.")

	// The search is repeated, and finds a new message.
	deliverOrder(t, c.Socket(master.Name), lateID, "42", errors.New("no carrier"))
	p.see("found", lateID+"in-flight")

	// In a far larger cache, the search would not be due again for a long time.
	p.eval("search().then(() => nextSearch = Infinity)")
	c.Do("switchover", "--no-wait", "--to", successor.Name, "--instance", master.Name)
	deliverOrder(t, c.Socket(successor.Name), lateID, "42", nil)
	p.see("found", lateID+"done")
	p.see("found-note", "the master is "+successor.Name)

	deliverOrder(t, c.Socket(successor.Name), "newer-42", "420", nil)
}

// checkLabels finds the late order by its label, although thousands of ids contain the label's value.
func (p *page) checkLabels() {
	const firstRows = "[...at('found').rows].slice(0, 2).map((row) => row.cells[0].textContent).join()"
	p.write("search", "42")
	p.awaitTrue(firstRows + " === " + quote(lateID+",newer-42"))
	p.picture("labels")

	p.eval(linkTo(lateID) + ".click()")
	p.see("message-facts", "Labelsnote="+hostile+" order=42")
	p.expect("document.images.length", "0")

	p.eval("at('message-facts').querySelector('.labels a:last-child').click()")
	p.awaitTrue("at('search').value === 'order=42' && " + firstRows + " === " + quote(lateID))
}

// checkBars measures the chart of the late order.
func (p *page) checkBars(master, successor string) {
	p.eval(linkTo(lateID) + ".click()")
	p.see("trace-rows", "takeover")
	p.fits()
	p.picture("takeover")
	p.size(1280, "light")

	p.eval(`window.chart = [...at("trace-rows").children].slice(1).map((row) => ({
		name: row.firstChild.textContent, box: row.querySelector(".track i:last-child").getBoundingClientRect(),
	}))`)
	p.expect("chart.map(({ name }) => name).join()",
		fmt.Sprintf("attempt 1 on %s,charge,ship,takeover by %s,attempt 2 on %[2]s,ship", master, successor))
	p.expect("chart.slice(1).every(({ box }, i) => box.left >= chart[i].box.left - 5)", "true")
	p.expect("chart[2].box.left >= chart[1].box.right - 5 && chart[5].box.left >= chart[2].box.right", "true")

	// However long the effects took on this machine, their bars have that proportion.
	const took = `((name) => shown.story.find((e) => e.step === name).tookUs)`
	proportion := p.number("chart[2].box.width / chart[1].box.width / (" + took + "('ship') / " + took + "('charge'))")
	isTooNarrow := p.number("Math.min(chart[1].box.width, chart[2].box.width)") <= 4
	if math.Abs(proportion-1) > 0.05 && !isTooNarrow {
		p.c.t.Errorf("the bars have %v times the proportion of their steps, want 1", proportion)
	}
}

// checkProfileAcrossMasters looks at the figures of the three deliveries, of which one has failed.
func (p *page) checkProfileAcrossMasters(master, successor string) {
	p.show("profile")
	p.see("masters", master+successor)
	p.awaitTrue("sum(intervalsOf(chosenRow()).map((i) => i.failures)) === 1")
	p.eval("location.hash = '#/profile?workflow=orders&since=168h'")
	p.awaitTrue("profiled.workflow && sum(intervalsOf(chosenRow()).map((i) => i.runs)) === 3")

	p.expect("at('profile-step').selectedOptions[0].text", "orders: ship")
	p.expect("['failures-path', 'p50-path', 'p99-path'].every((id) => at(id).getAttribute('d'))", "true")
	p.fits()
	p.picture("two masters")
}
