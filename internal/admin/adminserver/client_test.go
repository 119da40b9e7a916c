//go:build unix

package adminserver

import (
	"context"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestClientOrders(t *testing.T) {
	node := newFakeNode()
	path, _ := serve(t, node, nil)
	c, ctx := adminclient.New(path), t.Context()

	got, err := c.Status(ctx)
	if want := statusWithoutNils(node.status); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("status: %+v, %v, want %+v", got, err, want)
	}
	if master, err := c.Switchover(ctx, "", time.Minute); err != nil || master != "b" {
		t.Errorf("switchover: %q, %v", master, err)
	}
	if master, err := c.Switchover(ctx, "c", 0); err != nil || master != "c" {
		t.Errorf("switchover to c: %q, %v", master, err)
	}
	for _, call := range []func() (admin.Status, error){
		func() (admin.Status, error) { return c.Drain(ctx, false) },
		func() (admin.Status, error) { return c.Drain(ctx, true) },
		func() (admin.Status, error) { return c.Resume(ctx) },
		func() (admin.Status, error) { return c.Promote(ctx, false) },
		func() (admin.Status, error) { return c.Promote(ctx, true) },
		func() (admin.Status, error) { return c.Maintenance(ctx, 90*time.Second) },
		func() (admin.Status, error) { return c.Maintenance(ctx, 0) },
		func() (admin.Status, error) { return c.Forget(ctx, "c") },
	} {
		if s, err := call(); err != nil || s.Instance.Name != "a" {
			t.Errorf("order: %+v, %v", s, err)
		}
	}
	if env, err := c.Wait(ctx); err != nil || runtime.GOOS == "linux" && env["PID"] != strconv.Itoa(os.Getpid()) {
		t.Errorf("wait: %v, %v; want the id of this process", env, err)
	}
	want := []string{
		"switchover ", "switchover c", "drain", "drain force", "resume", "promote", "promote force",
		"maintenance 1m30s", "maintenance 0s", "forget c",
	}
	if got := node.ordered(); !slices.Equal(got, want) {
		t.Errorf("the node was told %q, want %q", got, want)
	}
}

func TestClientErrors(t *testing.T) {
	node := newFakeNode()
	node.fail = &admin.Error{Kind: admin.KindNotMaster, Detail: "master is b", Mend: "run it there"}
	path, _ := serve(t, node, nil)
	_, err := adminclient.New(path).Drain(t.Context(), false)
	e, ok := errors.AsType[*admin.Error](err)
	if !ok || e.Kind != admin.KindNotMaster || e.Detail != "master is b" || e.Mend != "run it there" {
		t.Errorf("got %#v", err)
	}
	nobody := filepath.Join(system.SocketDir(t), "none")
	if _, err := adminclient.New(nobody).Status(t.Context()); admin.KindOf(err) != admin.KindNotReached {
		t.Errorf("a socket that is not there: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := adminclient.New(path).Status(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("a caller who gave up: %v", err)
	}
	for event, err := range adminclient.New(path).Events(ctx) {
		t.Errorf("a caller who gave up gets the event %v and the error %v, want neither", event, err)
	}
}

// pull is iter.Pull2 with the end of the sequence as an error.
func pull(seq iter.Seq2[admin.Event, error]) (next func() (admin.Event, error), stop func()) {
	n, stop := iter.Pull2(seq)
	return func() (admin.Event, error) {
		e, err, ok := n()
		if !ok {
			return e, errors.New("the sequence ended")
		}
		return e, err
	}, stop
}
