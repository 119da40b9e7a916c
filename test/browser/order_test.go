//go:build linux

package browser

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestOrderKey follows a waiting run to the run that holds its order key.
func TestOrderKey(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	chrome := startChromium(t)
	a := c.Run(lab.Run{Name: "a"})
	a.WaitState(admin.StateMaster, soon)

	const holder = "first &#+%"
	for _, id := range []string{holder, "second"} {
		c.Do("messages", "start", "orders", id, "--order-key", hostile, "--instance", "a")
	}
	giveUp(t, c.Socket("a"), holder)
	c.Do("messages", "start", "orders", "unrelated", "--order-key", "other", "--instance", "a")

	p := chrome.openView(url(t, a), "messages")
	p.see("found", "behind "+holder+", order key "+hostile)
	p.see("found", "unrelated")
	p.write("search-order-key", hostile)
	p.awaitTrue("at('found').rows.length === 2 && !at('found').textContent.includes('unrelated')")
	p.fits()
	p.picture("order-list")

	p.eval("[...document.querySelectorAll('#found a')].find((a) => a.textContent === 'second').click()")
	p.see("message-facts", "Order key"+hostile)
	p.fits()
	p.picture("order-run")

	p.eval("document.querySelector('#message-facts a').click()")
	p.see("message-title", holder)
	p.see("message-facts", "It keeps its turn")
	if got := p.faults(url(t, a)); len(got) > 0 {
		t.Errorf("the page has the faults %q, want none", got)
	}
}
