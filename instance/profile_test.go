package instance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// deliverOrders returns a work that delivers the orders from 0 to count-1, whose first one fails once. It then sends
// a value to done.
func deliverOrders(count int, done chan<- struct{}) func(context.Context, *Master) error {
	return func(ctx context.Context, m *Master) error {
		failure := io.EOF
		order := func(ctx context.Context) error {
			_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) { return 1, nil })
			if profiler.ID(ctx) == "0" && err == nil {
				err, failure = failure, nil
			}
			return err
		}

		orders := m.Profiler().Workflow("orders")
		for i := 0; i < count; {
			if err := orders.Deliver(ctx, fmt.Sprint(i), order); err == nil {
				i++
			} else if !errors.Is(err, io.EOF) {
				return err
			}
		}

		done <- struct{}{}
		<-ctx.Done()
		return nil
	}
}

func TestProfileOutlivesItsMasterAndARestart(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	const calm = "failover.retries=20" // a lease that a busy machine keeps
	wantProfile := func(n *Node, want string) {
		t.Helper()
		p, err := api{Node: n}.Profile(t.Context(), time.Now().Add(-time.Hour))
		var rows []string
		for _, r := range p.Rows() {
			row := fmt.Sprintf("%s: %d runs, %d failed, %d skipped", r.Kind, r.Runs, r.Failures, r.Duplicates)
			rows = append(rows, row)
		}
		if got := strings.Join(rows, "; "); got != want || err != nil {
			t.Errorf("the profile on %s is %q, %v, want %q", n.settings.Name, got, err, want)
		}
		if !slices.ContainsFunc(p.Terms, func(term admin.Term) bool { return term.Instance == "a" }) {
			t.Errorf("the terms on %s are %+v, want that of a among them", n.settings.Name, p.Terms)
		}
	}

	done := make(chan struct{}, 1)
	stopA := c.running(c.node("a", deliverOrders(20, done), calm))
	expect(t, "the orders on a", done)

	b := c.node("b", deliverOrders(30, done), calm)
	stopB := c.running(b)
	pollUntil(t, "b follows a", func() bool {
		return b.cache.Status().Members == 2 && b.cache.Status().Following.InStep
	})

	stopA()
	expect(t, "the orders on b", done)
	const both = "workflow: 31 runs, 1 failed, 20 skipped; producer: 30 runs, 0 failed, 1 skipped; " +
		"no-step: 31 runs, 0 failed, 0 skipped"
	wantProfile(b, both)

	stopB()
	b = c.node("b", idle, calm)
	c.running(b)
	expect(t, "the API of b", b.Ready())
	wantProfile(b, both)
}

// The master has announced its figures before the new instance starts, and nobody requests a report.
func TestNewInstanceFetchesTheProfileByItself(t *testing.T) {
	system.Bulky(t)
	t.Parallel()
	c := newCluster(t)
	const calm = "failover.retries=20" // a lease that a busy machine keeps

	done := make(chan struct{}, 1)
	a := c.node("a", deliverOrders(20, done), calm)
	c.running(a)
	expect(t, "the orders on a", done)

	// An announcement would bring b the figures too, so b starts after it. a stores its figures when it announces them.
	pollUntil(t, "a has stored its figures", func() bool {
		pages, _ := filepath.Glob(filepath.Join(a.settings.StateDir, "profile", "*")) // The pattern is valid.
		return len(pages) > 0
	})

	b := c.node("b", idle, calm)
	c.running(b)

	// A report whose context has ended requests nothing from the peers.
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	pollUntil(t, "b has the figures of a", func() bool {
		return len(b.profile.Report(ended, time.Time{}, time.Now).Steps) > 0
	})
}

// pollUntil waits for a condition for which there is no notification.
func pollUntil(t *testing.T, what string, isMet func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !isMet(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}
