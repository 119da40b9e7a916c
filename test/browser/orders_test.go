//go:build linux

package browser

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

const clusterKey = "failover.key=AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="

// startPair starts the master a and the slave b, with a command for each.
func startPair(t *testing.T, onA, onB []string) (c *lab.Cluster, a, b *lab.Instance) {
	t.Helper()
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}

	c = lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15", clusterKey)...)
	a = c.Start("a", onA...)
	a.WaitState(admin.StateMaster, soon)
	b = c.Start("b", onB...)
	c.Settled(soon, a, b)
	b.WaitStatus("the address of the master's page", soon, func(s admin.Status) bool { return s.Peers[0].URL != "" })
	return c, a, b
}

func TestOrdersNameTheirInstanceAndAFailedStart(t *testing.T) {
	_, a, b := startPair(t, []string{"sh", "-c", "exec sleep 600"}, []string{"sh", "-c", "exit 3"})
	chrome := startChromium(t)

	slave := chrome.openUnlocked(url(t, b))
	slave.eval("at('orders-box').open = true")
	slave.see("drain", "Drain b")
	slave.confirm("resume")
	slave.see("answer", "b was not drained.")
	slave.confirm("drain")
	slave.see("answer", "b is drained")
	slave.picture("drained")
	slave.confirm("resume")
	slave.see("answer", "b is resumed.")

	p := chrome.openUnlocked(url(t, a))
	p.see("instances", "ready to take over")
	p.eval(`at("orders-box").open = true;
		window.cards = new Set();
		new MutationObserver(() => cards.add(at("instances").querySelector("p").textContent))
			.observe(at("instances"), { subtree: true, childList: true, characterData: true })`)
	p.confirm("switchover")
	p.see("answer", "the service has failed to start on b")
	p.see("instances", "runs the service")
	p.picture("failed start")

	// The history can be a moment older than the status.
	p.eval(`timeline({ now: new Date().toISOString(), terms: [], downOn: known.master.id })`)
	if got := p.eval("[...cards].join('; ')"); strings.Contains(got, "health check") {
		t.Errorf("the card of a has said %q, want nothing about a health check", got)
	}

	// Without a quorum there are no members, so the page has to remember an instance that stops.
	b.Signal(syscall.SIGTERM)
	p.see("instances", "bstopped")
}

func TestSlaveCancelsAndDeadPageLinksToTheOthers(t *testing.T) {
	c, a, b := startPair(t, nil, nil)
	giveUp(t, c.Socket("a"), "o-1")

	p := startChromium(t).openUnlocked(url(t, b))
	p.see("cache-note", "The master reported")
	p.show("messages")
	p.see("found", "o-1")
	p.eval(linkTo("o-1") + ".click()")
	p.see("message-state", "given-up")
	onMaster := url(t, a) + "/" + p.eval("location.hash")
	p.expect("at('message-note').querySelector('a').href", onMaster)
	p.confirm("cancel")
	p.see("message-answer", "The master a has made the change.")
	p.see("message-state", "cancelled")
	p.picture("cancelled on a slave")

	const unheard = `show({ ...known, warningsUnknown: "it is cut off" }), at("unheard").innerText`
	p.expect(unheard, "The master's warnings about messages are missing here: it is cut off.")

	b.KillHard()
	p.see("lost", "b has not answered since")
	p.expect("at('lost').querySelector('a').href", onMaster)
	p.eval("Promise.all([lookAtMessage(), lookAtHistory(), lookAtCache(), search()])")
	p.expect("document.body.textContent.includes('Failed to fetch')", "false")
	p.fits()
	p.picture("dead")
}

func TestTimeAfterACrashThatNobodyReportsIsNoOutage(t *testing.T) {
	c, a, b := startPair(t, nil, nil)
	chrome := startChromium(t)
	a.KillHard()
	b.WaitState(admin.StateMaster, soon)

	// The instance a stays down for long enough to appear on the timeline.
	b.WaitStatus("two seconds as master", soon, func(s admin.Status) bool {
		return time.Since(s.Instance.Since.Time) > 2*time.Second
	})
	a = c.Start("a")
	a.WaitStatus("it follows b", soon, func(s admin.Status) bool { return s.Master != nil })
	b.KillHard()

	p := chrome.openUnlocked(url(t, a))
	p.see("moment", "Nothing is known about")
	p.expect("bars().find((bar) => !bar.matches('.term, .outage')).className", "unknown")
	p.expect("[...at('terms').rows].at(-1).cells[4].textContent", "?")
	p.picture("unknown")

	if got := c.Do("history", "--instance", "a"); !strings.Contains(got, "it is unknown who was master") {
		t.Errorf("history prints\n%s\nwant the time after the first term as unknown", got)
	}
}
