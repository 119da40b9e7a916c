//go:build linux

package attack

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// Each secret contains mark.
const (
	mark           = "s3cr3t"
	secretArgument = mark + "-argument"
	secretID       = mark + "-id"
	secretEntry    = mark + "-entry"
	secretResult   = mark + "-result"
)

func TestNoRouteShowsASecretToAStranger(t *testing.T) {
	v := &victim{c: lab.New(t, "failover.delay=200", "failover.retries=15"), client: &http.Client{Timeout: soon}}
	t.Cleanup(v.client.CloseIdleConnections)
	tokenFile := filepath.Join(v.c.Dir, "token")
	write(t, tokenFile, token)

	run := func(name string) *lab.Instance {
		return v.c.Run(lab.Run{
			Name:    name,
			Command: []string{"env", "PASSWORD=" + secretArgument, "sleep", "600"},
			Trace:   true,
			Set: []string{
				"failover.admin.listen=127.0.0.1:0",
				"failover.admin.token.file=" + tokenFile,
				"com.adaptris.profiler.plugin.factory=failover,metrics",
			},
		})
	}
	v.master = run("a")
	v.master.WaitState(admin.StateMaster, soon)
	v.slave = run("b")
	v.c.Settled(soon, v.master, v.slave)
	plantSecrets(t, v)

	// The token shows each secret, so a leak would be found below.
	for _, want := range []struct{ path, secret string }{
		{"/v1/status", secretArgument},
		{"/v1/status", secretID},
		{"/v1/history", secretID},
		{"/v1/export", secretEntry},
		{"/v1/backup", secretResult},
	} {
		lab.Wait(t, want.path+" shows "+want.secret+" with the token", soon, func() bool {
			return strings.Contains(v.answer(t, "GET", v.url(v.master)+want.path, token), want.secret)
		})
	}

	var document struct{ Paths map[string]map[string]any }
	text := v.answer(t, "GET", v.url(v.master)+"/v1/openapi.json", "")
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	if len(document.Paths) == 0 {
		t.Fatal("the OpenAPI file has no routes")
	}

	parameters := strings.NewReplacer("{cache}", "FAILOVER_CACHE", "{key}", "card")
	for _, i := range []*lab.Instance{v.master, v.slave} {
		for path, methods := range document.Paths {
			for method := range methods {
				answer := v.answer(t, strings.ToUpper(method), v.url(i)+parameters.Replace(path), "")
				if strings.Contains(answer, mark) {
					t.Errorf("%s %s on %s shows a secret: %s", method, path, i.Name, answer)
				}
			}
		}

		if n := i.Count(secretArgument); n > 0 {
			t.Errorf("%d lines in the log of %s have the command's argument, want none", n, i.Name)
		}
	}
}

// plantSecrets stores an entry, leaves a stuck message with the result of an effect, and names a message in an order.
func plantSecrets(t *testing.T, v *victim) {
	t.Helper()
	v.c.Do("cache", "put", "card", secretEntry, "--instance", "a")

	t.Setenv("INTERLOK_HA_SOCKET", v.c.Socket("a"))
	program, err := profiler.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	chargeAndFail := func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (string, error) {
			return secretResult, nil
		})
		return errors.Join(err, errors.New(mark+"-error"))
	}
	orders := program.Workflow("orders", profiler.Attempts(1))
	for _, id := range []string{secretID, secretID + "-2"} {
		_ = orders.Deliver(t.Context(), id, chargeAndFail) // It fails.
	}
	v.c.Do("acknowledge", secretID+"-2", "--instance", "a")
}

// answer returns the body of the answer to a request. An empty token is not sent.
func (v *victim) answer(t *testing.T, method, url, token string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}

	response, err := v.client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	return string(body)
}
