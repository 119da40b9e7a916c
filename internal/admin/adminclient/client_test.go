//go:build unix

package adminclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// An instance that accepts and never answers is not reached either.
func TestClientGivesUp(t *testing.T) {
	path := filepath.Join(system.SocketDir(t), "a.sock")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := New(path).Status(ctx); admin.KindOf(err) != admin.KindNotReached ||
		!strings.Contains(err.Error(), "in time") {
		t.Errorf("got %v", err)
	}
}

// Nor does an order wait for an instance that stands still.
func TestClientGivesUpOrder(t *testing.T) {
	system.MostlyWaits(t)
	path := filepath.Join(system.SocketDir(t), "a.sock")
	l, err := net.Listen("unix", path) // and nobody accepts
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, ctx := New(path), t.Context()
	c.patience = 100 * time.Millisecond
	for name, order := range map[string]func() error{
		"drain":      func() error { _, err := c.Drain(ctx, false); return err },
		"switchover": func() error { _, err := c.Switchover(ctx, "b", time.Hour); return err },
		"put":        func() error { return c.CachePut(ctx, "x", "k", nil, false, time.Hour) },
		"events": func() error {
			for _, err := range c.Events(ctx) {
				return err
			}
			return nil
		},
	} {
		err := order()
		if e, ok := errors.AsType[*admin.Error](err); !ok || e.Kind != admin.KindNotReached ||
			!strings.HasPrefix(e.Detail, "no answer in time from a ") || !strings.Contains(e.Mend, "kill -CONT") {
			t.Errorf("%s: %#v", name, err)
		}
	}
}

// An order takes its time while the instance lives.
func TestClientWaits(t *testing.T) {
	system.MostlyWaits(t)
	c := New(filepath.Join(system.SocketDir(t), "a.sock"))
	c.patience = time.Second

	l, err := net.Listen("unix", c.Path())
	if err != nil {
		t.Fatal(err)
	}
	instance := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		admin.AnnounceRelease(w.Header())
		if r.URL.Path == "/v1/switchover" {
			time.Sleep(3 * c.patience / 2)
		}
		fmt.Fprint(w, `{"master": "b"}`)
	})}
	go func() { _ = instance.Serve(l) }()
	defer instance.Close()

	if master, err := c.Switchover(t.Context(), "", 0); err != nil || master != "b" {
		t.Errorf("a slow switchover returns %q, %v, want b", master, err)
	}
}
