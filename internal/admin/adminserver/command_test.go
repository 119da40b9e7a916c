package adminserver

import (
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestCommandPort(t *testing.T) {
	port, err := ListenCommand()
	if err != nil {
		t.Fatal(err)
	}
	node := newFakeNode()
	socket := filepath.Join(system.SocketDir(t), "c", "a.sock")
	s, err := New(Config{Node: node, Steps: &fakeSteps{}, Command: port, SocketPath: socket})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	ask := func(token, method, path, body string, want int) {
		t.Helper()
		r, err := http.NewRequestWithContext(ctx, method, port.URL()+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+token)
		answer, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("%s %s: %s, want %d", method, path, answer.Status, want)
		}
	}
	ask("", "GET", "/v1/status", "", 401)
	old := port.Renew()
	ask(old, "GET", "/v1/status", "", 200)
	ask(old, "POST", "/v1/steps", oneStep, 200)
	ask(old, "POST", "/v1/switchover", "", 403)
	ask(old, "PUT", "/v1/cache/FAILOVER_CACHE/k", "v", 404) // it is allowed, but this server has no cache
	now := port.Renew()
	ask(old, "POST", "/v1/steps", oneStep, 401)
	ask(now, "POST", "/v1/steps", oneStep, 200)
	if o := node.ordered(); len(o) > 0 {
		t.Errorf("orders were obeyed: %v", o)
	}
}
