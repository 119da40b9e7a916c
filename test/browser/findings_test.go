//go:build linux

package browser

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// failAfterTwoRows is the handler of a file whose third row cannot be read.
func failAfterTwoRows(ctx context.Context) error {
	rows := func(yield func(int, error) bool) {
		if yield(1, nil) && yield(2, nil) {
			yield(0, errors.New("input/output error"))
		}
	}
	return profiler.Each(ctx, "rows", rows, 1, func(context.Context, string, int) error { return nil })
}

func TestProblemLinksToItsMessageWhichShowsItsParts(t *testing.T) {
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

	const id = `注文 &#+%\` + hostile
	files := program.Workflow("files", profiler.Attempts(1))
	for _, file := range []string{id + "1", id + "2"} {
		_ = files.Deliver(t.Context(), file, failAfterTwoRows) // The page has to show this error.
	}
	if err := files.Deliver(t.Context(), "empty.csv", func(context.Context) error { return nil }); err != nil {
		t.Fatal(err)
	}

	p := startChromium(t).openView(url(t, a), "messages")
	p.see("problems", "list unfinished")
	p.see("found", "2 done")
	p.fits()
	p.picture("problem")

	p.eval("document.querySelector('#problems a[href^=\"#id\"]').click()")
	p.see("message-title", id)
	p.see("message-facts", "2 done")
	p.see("troubles", "interlok-ha messages retry")
	p.fits()
	const cutOff = "[...at('message-view').querySelectorAll('dd, .finding, .finding *')]" +
		".filter((e) => e.scrollHeight > e.clientHeight + 1 || e.scrollWidth > e.clientWidth + 1).length"
	if got := p.eval(cutOff); got != "0" {
		t.Errorf("a phone cuts off %s parts of the message's page, want none", got)
	}
	p.picture("parts")

	p.eval("document.querySelector('#problems a[href*=state]').click()")
	lab.Wait(t, "only the two files are listed", soon, func() bool { return p.number("at('found').rows.length") == 2 })
	if got := p.faults(url(t, a)); len(got) > 0 {
		t.Errorf("the page has the faults %q, want none", got)
	}

	// A link shows a line end, or its id would look like one with a space.
	_ = program.Workflow("lines", profiler.Attempts(1)).Deliver(t.Context(), "a\nb", failAfterTwoRows) // It fails.
	p.see("problems", `a\u000ab`)

	// The id is markup, and has to stay text in the command too.
	p.see("problems", "interlok-ha messages retry --workflow files "+strings.TrimSuffix(shell.Quote(id), "'"))
}
