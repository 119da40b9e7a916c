//go:build linux

package browser

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

func TestSearchAndStoryWith200MessagesInFlight(t *testing.T) {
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
	var lastKey string
	for n := range 201 { // o-0 comes twice
		_ = program.Workflow("orders").Deliver(t.Context(), fmt.Sprint("o-", n%200), func(ctx context.Context) error {
			_, _ = profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) { return 1, nil })
			_, _ = profiler.Effect(ctx, "ship", "", func(_ context.Context, key string) (int, error) {
				lastKey = key
				return 0, errors.New(hostile)
			})
			return errors.New("status 502")
		})
	}

	p := startChromium(t).openView(url(t, a), "messages")
	expectNone := func(what, count string) {
		t.Helper()
		if got := p.eval(count); got != "0" {
			t.Errorf("the page has %s %s", got, what)
		}
	}
	const emptyColumns = `[...document.querySelectorAll('th')].filter((th) => th.checkVisibility() &&
		[...th.closest('table').tBodies[0].rows].every((row) => !row.cells[th.cellIndex].innerHTML)).length`
	p.see("found", "status 502, after: "+hostile)
	p.see("found-note", "1 to 20 of 200")
	p.see("workflows", "200")
	p.fits()
	p.picture("200 in flight")
	expectNone("empty columns", emptyColumns)
	expectNone("images", "document.images.length")
	expectNone("messages twice", `[...document.querySelectorAll('td a')].map((a) => a.hash).
		filter((hash, i, all) => all.indexOf(hash) < i).length`)
	expectNone("tables before the search", `[...document.querySelectorAll('table')].filter((table) =>
		table.checkVisibility() &&
		table.getBoundingClientRect().top < at('search').getBoundingClientRect().top).length`)

	p.write("search", lastKey)
	lab.Wait(t, "the key finds its order", soon, func() bool { return p.number("at('found').rows.length") == 1 })
	p.eval("document.querySelector('#found a').click()")
	for _, text := range []string{"attempt 1", "attempt 2", "skipped", "repeated, error", hostile} {
		p.see("steps", text)
	}
	p.fits()
	p.picture("story")
	expectNone("empty columns", emptyColumns)
	expectNone("images", "document.images.length")
}
