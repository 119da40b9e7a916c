//go:build linux

package browser

import (
	"context"
	"errors"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

func TestRequestInDoubtFitsADesktopAndSaysWhatMayHaveHappened(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}

	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	a := c.Run(lab.Run{Name: "a"})
	a.WaitState(admin.StateMaster, soon)
	t.Setenv("INTERLOK_HA_SOCKET", c.Socket("a"))
	program, err := profiler.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	const id = "3f2b8c1e7d4a4e9ba1c50b6d2e8f9a71@2bd806c97f0e00af1a1fc3328fa763a9"
	late := errors.New(`Post "https://bank.example.com/charges/49480fbb2bb88e8b9499e5f4a1926712": timeout`)
	_ = program.Workflow("orders").Deliver(t.Context(), id, func(ctx context.Context) error {
		_, _ = profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) { return 0, late })
		return errors.New("status 502")
	})

	p := startChromium(t).openView(url(t, a), "messages")
	p.see("found", "awaits next delivery")
	p.picture("in doubt")
	p.size(1280, "light")
	hidden := p.eval("(box => box.scrollWidth - box.clientWidth)(at('found-table').parentElement)")
	if hidden != "0" {
		t.Errorf("%s pixels of the list are out of sight, want 0", hidden)
	}

	p.eval("document.querySelector('#found a').click()")
	p.see("effects", "may have happened")
	p.see("message-facts", "ask its receiver")
	p.picture("effect in doubt")
}
