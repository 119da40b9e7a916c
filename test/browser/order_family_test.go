//go:build linux

package browser

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestKeptTurn starts two runs with one order key, and cancels the first. The first run's child, which belongs to
// another workflow, still blocks the second run. The dashboard must link from the second run to that child.
func TestKeptTurn(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	chrome := startChromium(t)
	a := c.Run(lab.Run{Name: "a"})
	a.WaitState(admin.StateMaster, soon)

	const cancelled = "first &#+%"
	hasBegun := serveFamilies(t, c.Socket("a"))
	for _, id := range []string{cancelled, "second"} {
		c.Do("messages", "start", "provision", id, "1", "--order-key", "tenant", "--instance", "a")
	}
	select {
	case <-hasBegun:
	case <-time.After(soon):
		t.Fatal("the child of the first run has not begun")
	}
	c.Do("messages", "cancel", cancelled, "--instance", "a")

	p := chrome.openView(url(t, a), "messages")
	p.see("found", "behind provision/")
	p.picture("kept-list")

	p.eval("[...document.querySelectorAll('#found a')].find((a) => a.textContent === 'second').click()")
	p.see("message-facts", "Behindprovision/")
	p.fits()
	p.picture("kept-run")

	p.eval("document.querySelector('#message-facts a').click()")
	p.see("message-title", "(database)#1")
	p.see("message-facts", "the drop has failed")
	p.picture("kept-child")
	if got := p.faults(url(t, a)); len(got) > 0 {
		t.Errorf("the page has the faults %q, want none", got)
	}
}

// serveFamilies runs a program with the workflow provision. Each run of provision starts a child run, which waits until
// it is cancelled. The child then tries to undo its work, fails, and is given up. The returned channel is closed when
// the first child has begun its work.
func serveFamilies(t *testing.T, socket string) (hasBegun <-chan struct{}) {
	t.Helper()
	t.Setenv("INTERLOK_HA_SOCKET", socket)

	begun := make(chan struct{})
	noteBegin := sync.OnceFunc(func() { close(begun) })
	create := func(context.Context) (bool, error) {
		noteBegin()
		return true, nil
	}
	drop := func(context.Context) (bool, error) { return false, errors.New("the drop has failed") }

	database := flow.Define("database", func(ctx context.Context, _ int) (bool, error) {
		_, err := flow.Step(ctx, "create", create)
		if err == nil {
			_, err = flow.Signal[bool]("approved").Receive(ctx, flow.Forever)
		}
		if errors.Is(err, flow.ErrCancelled) {
			return flow.Step(ctx, "drop", drop, flow.Compensation(), flow.Attempts(1))
		}
		return false, err
	}, flow.ReturnCancelled())
	provision := flow.Define("provision", database.Call, flow.OrderBy(func(int) string { return "tenant" }))

	var program sync.WaitGroup
	program.Go(func() {
		if err := flow.Run(t.Context(), provision, database); err != nil && t.Context().Err() == nil {
			t.Errorf("the program has ended with the error %v, want none", err)
		}
	})
	t.Cleanup(program.Wait)
	return begun
}
