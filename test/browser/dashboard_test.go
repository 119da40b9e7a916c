//go:build linux

package browser

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

var (
	browser = flag.Bool("browser", system.Wanted(), "look at the dashboard with chromium")
	picture = flag.String("picture", "", "write pictures of the dashboard into this folder")
)

const (
	soon  = 30 * time.Second
	token = "0123456789abcdef0123456789abcdef"
	// hostile is the id of a message, which must stay text.
	hostile = `<img src=x onerror="document.title='pwned'">`
)

func TestMain(m *testing.M) {
	lab.Command()
	flag.Parse()
	os.Exit(lab.Main(m, *browser, lab.SweepNamespaces))
}

// TestDashboard has two instances, looks at both, and hands over by the button.
func TestDashboard(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	for _, design := range []string{"3.0.6", "3.3"} {
		t.Run(design, func(t *testing.T) {
			c := lab.New(t, "failover.delay=500", "failover.retries=8")
			if design == "3.3" {
				c = lab.NewPings(t, false, "failover.ping.interval.seconds=1", "failover.instance.timeout.seconds=4")
			}
			start := func(name string) *lab.Instance {
				return c.Run(lab.Run{Name: name, Command: c.Worker(), Set: withAPI(t)})
			}
			a := start("a")
			a.WaitState(admin.StateMaster, soon)
			b := start("b")
			b.WaitStatus("it follows, and is next", soon, func(s admin.Status) bool { return s.Master != nil && s.Instance.Position == 1 })
			a.WaitStatus("a peer", soon, func(s admin.Status) bool { return len(s.Peers) == 1 })
			hold(t, url(t, a))
			look(t, design, url(t, a), url(t, b))
		})
	}
}

// look is what a user does with the two pages.
func look(t *testing.T, design, urlA, urlB string) {
	chrome := startChromium(t)
	pageA, pageB := chrome.openUnlocked(urlA), chrome.openUnlocked(urlB)
	see := (*page).see
	see(pageA, "role", "master")
	see(pageB, "role", "slave")
	see(pageA, "facts", design)
	pageA.show("messages")
	see(pageA, "flying", "1")
	see(pageA, "found", hostile)
	pageA.show("cluster")
	if got := pageA.eval("document.images.length"); got != "0" {
		t.Errorf("the id of a message has become %s images", got)
	}
	see(pageB, "instances", "place 1")
	lookAtCache(t, pageA, pageB)
	pageA.fits()
	pageA.picture(design + " master")
	if got := pageA.faults(urlA); len(got) != 0 {
		t.Errorf("page a: %q", got)
	}

	// Without the token the section about the cache has only what the status says.
	pageA.write("token", "")
	see(pageA, "cache-note", "needs the token")
	see(pageA, "events-note", "They need the token.")
	if got := pageA.text("caches"); !strings.Contains(got, "Copy on b") || strings.Contains(got, "Memory") {
		t.Errorf("without the token the section is %q, want only what the status says", got)
	}
	if got := pageA.eval("document.getElementById('switchover').disabled"); got != "true" {
		t.Errorf("without a token the button is disabled: %s", got)
	}

	pageA.write("token", "wrong")
	pageA.click("switchover")
	see(pageA, "switchover", "Really switchover?")
	pageA.confirm("switchover")
	see(pageA, "answer", "the token is wrong")
	if got := pageA.text("role"); got != "master" {
		t.Errorf("after a wrong token it is %s", got)
	}

	pageA.write("token", token)
	pageA.awaitTrue("!at('events-note').textContent")
	pageA.confirm("switchover")
	see(pageA, "answer", "Handed over to ")
	see(pageA, "role", "slave")
	see(pageB, "role", "master")
	see(pageA, "events", "demoted")
	see(pageB, "events", "promoted")
	pageA.picture(design + " slave")
	lab.Wait(t, "the title names the master", soon, func() bool {
		return strings.HasSuffix(pageA.eval("document.title"), " is master")
	})
	isRefusal := func(fault string) bool { return strings.Contains(fault, "status of 401") }
	if got := slices.DeleteFunc(pageA.faults(urlA), isRefusal); len(got) != 0 {
		t.Errorf("page a: %q", got)
	}
	if got := pageB.faults(urlB); len(got) != 0 {
		t.Errorf("page b: %q", got)
	}
}

// TestDashboardOfACluster looks at three instances from the page of the witness, while all live, after
// a slave died and after the master died too.
func TestDashboardOfACluster(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15", "failover.quorum=2")...)
	chrome := startChromium(t) // before the instances, which need the processor now and then
	// What a saw before its start: terms of a and b, and a minute without a master.
	noon := time.Now().Add(-12 * time.Hour)
	past, err := json.Marshal(admin.History{Terms: []admin.Term{
		{Instance: "a", ID: "1", From: admin.Time{Time: noon.Add(-20 * time.Hour)}, To: &admin.Time{Time: noon}, Cause: admin.CauseSilence},
		{
			Instance: "b", ID: "2", From: admin.Time{Time: noon.Add(time.Minute)}, To: &admin.Time{Time: time.Now()},
			Cause: "stop", IdleMs: 7000, Left: admin.Left{InFlight: 2, Done: 1},
		},
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(c.StateDir("a"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(c.StateDir("a"), "history"), past, 0o600); err != nil {
		t.Fatal(err)
	}
	w := c.Run(lab.Run{Name: "w", Set: []string{"failover.candidate=false"}})
	a, b := c.Start("a", c.Worker()...), c.Start("b", c.Worker()...)
	master := c.Settled(soon, a, b)
	slave := a
	if master == a {
		slave = b
	}
	w.WaitStatus("the others say where their dashboards are", soon, func(s admin.Status) bool {
		return len(s.Peers) == 2 && s.Peers[0].URL != "" && s.Peers[1].URL != "" && s.Votes.Agreed
	})

	p := chrome.openUnlocked(url(t, w))
	p.see("master", master.Name+" is master")
	p.see("votes", "3 of 3 votes heard, 2 needed")
	p.see("voters", "w (witness)")
	card := func(name string) string {
		return "[...document.querySelectorAll('#instances > li')].find((li) => li.querySelector('h3').textContent === " + quote(name) + ")"
	}
	seeCard := func(name, want string) {
		t.Helper()
		lab.Wait(t, "the card of "+name+" says "+want, soon, func() bool { return strings.Contains(p.eval(card(name)+".textContent"), want) })
	}
	seeCard(master.Name, "runs the service")
	seeCard(slave.Name, "ready to take over")
	seeCard("w", "votes, stores a copy")
	if got, want := p.eval(card(slave.Name)+".querySelector('a').href"), url(t, slave)+"/"; got != want {
		t.Errorf("the link to %s goes to %s, not %s", slave.Name, got, want)
	}
	lab.Wait(t, "there is advice and no problem", soon, func() bool {
		return p.eval("document.getElementById('problems-box').hidden && !document.getElementById('advice-box').hidden") == "true"
	})

	// The arrow keys lead from a term to the gap before it, and on to the earlier term.
	p.see("terms", "one side was frozen, cut off, stopped or dead; it left 2 messages in flight (since then 1 done)")
	p.see("terms", "7.0 s")
	gaps := func(minutes, want string) {
		t.Helper()
		p.eval("(e => { e.value = " + quote(minutes) + "; e.dispatchEvent(new Event('change')) })(document.getElementById('range'))")
		const count = `document.querySelectorAll('#chart .gap[data-words*="for 60 s"]').length`
		lab.Wait(t, want+" gaps in the last "+minutes+" minutes", soon, func() bool { return p.eval(count) == want })
	}
	gaps("120", "0") // the one at noon is outside
	gaps("1440", "1")
	p.eval("document.querySelectorAll('#chart .term')[1].focus()")
	for _, want := range []string{"b: ", "Nobody was master for 60 s", "a: "} {
		p.see("moment", want)
		p.key("ArrowLeft")
	}
	p.picture("healthy")
	// So does a mouse that is near the gap, which is a few pixels wide, and a click there.
	gap := "document.querySelector('#chart .gap').getBoundingClientRect()"
	p.mouse("mouseMoved", gap+".right + 5", gap+".top + 5")
	p.see("moment", "Nobody was master for 60 s")
	p.mouse("mouseMoved", "1", "1")
	p.see("moment", "changes of master")
	p.mouse("mousePressed", gap+".left - 5", gap+".top + 5")
	p.mouse("mouseReleased", gap+".left - 5", gap+".top + 5")
	p.see("moment", "Nobody was master for 60 s")
	p.eval("document.querySelectorAll('details').forEach((d) => d.open = true)")
	p.fits()
	p.picture("details")
	p.eval("document.querySelectorAll('details').forEach((d) => d.open = false)")

	slave.KillHard()
	p.see("votes", "2 of 3 votes heard")
	p.see("voters", slave.Name+" is silent")
	if *picture != "" { // this problem counts only once it has lasted
		p.see("problems", "One more failure stops the service")
	}
	p.picture("dead slave")
	master.KillHard()
	p.see("master", "no master")
	p.see("caches", "not connected to the master")
	lab.Wait(t, "the gap is drawn", soon, func() bool { return p.eval("!!document.querySelector('#chart > .gap:last-child')") == "true" })
	p.see("problems", "votes")
	p.picture("no master")
	lookAtOutages(t, p)
	lookAtCauses(t, p)
	lookAtFirstFailedChecks(t, p)
	if got := p.faults(url(t, w)); len(got) != 0 {
		t.Errorf("the page: %q", got)
	}
}

// url is where an instance's API is.
func url(t *testing.T, i *lab.Instance) string {
	t.Helper()
	var said struct{ URL string }
	if err := json.Unmarshal([]byte(i.WaitLog("The HTTP API listens", 1, soon).Raw), &said); err != nil {
		t.Fatal(err)
	}
	return said.URL
}

// hold begins a message that does not end.
func hold(t *testing.T, url string) {
	t.Helper()
	b, err := json.Marshal(map[string]string{"id": hostile, "kind": "workflow", "step": "orders", "phase": "started"})
	if err != nil {
		t.Fatal(err)
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/v1/steps", bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("POST /v1/steps: %d", resp.StatusCode)
	}
}

// size makes the window that of a phone or a desktop, light or dark.
func (p *page) size(width int, scheme string) {
	p.c.call(p.session, "Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": width < 600}, nil)
	p.c.call(p.session, "Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]string{"name": "prefers-color-scheme", "value": scheme}}}, nil)
}

// fits makes the window that of a phone, and reports a page that is wider.
func (p *page) fits() {
	p.c.t.Helper()
	p.size(390, "light")
	if got := p.eval("document.documentElement.scrollWidth"); got != "390" {
		p.c.t.Errorf("on a phone the page is %s pixels wide", got)
	}
}

// picture writes PNGs of a phone and a desktop, light and dark, if the flag says where.
func (p *page) picture(name string) {
	p.c.t.Helper()
	if *picture == "" {
		return
	}
	for _, width := range []int{390, 1280} {
		for _, scheme := range []string{"light", "dark"} {
			p.size(width, scheme)
			var shot struct{ Data string }
			p.c.call(p.session, "Page.captureScreenshot", map[string]any{"captureBeyondViewport": true}, &shot)
			b, err := base64.StdEncoding.DecodeString(shot.Data)
			if err == nil {
				err = os.WriteFile(filepath.Join(*picture, fmt.Sprintf("%s-%d-%s.png", strings.ReplaceAll(name, " ", "-"), width, scheme)), b, 0o644)
			}
			if err != nil {
				p.c.t.Error(err)
			}
		}
	}
}
