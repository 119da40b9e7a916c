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

func TestGivenUpFileShowsItsPartsAndOffersARetry(t *testing.T) {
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

	short := profiler.Permanent(errors.New("the row is short"))
	unreadable := errors.New("the disk does not answer")
	rows := func(yield func(int, error) bool) { _ = yield(1, nil) && yield(2, short) && yield(3, unreadable) }
	_ = program.Workflow("files", profiler.Attempts(1)).Deliver(t.Context(), "a.csv", func(ctx context.Context) error {
		return profiler.Each(ctx, "post", rows, 1, func(context.Context, string, int) error { return nil })
	})

	const parts = "1 done, 0 open, 1 rejected, 0 repeated"
	p := startChromium(t).openView(url(t, a), "messages")
	p.see("found", parts)

	p.eval("document.querySelector('#found a').click()")
	p.see("message-facts", parts)
	p.see("effects", "the row is short")
	if hidden := p.eval("at('retry').hidden"); hidden != "false" {
		t.Errorf("the attribute hidden of the button for a retry is %s, want false", hidden)
	}
}
