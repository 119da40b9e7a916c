//go:build linux

package lab

import (
	"context"
	"io"
	"net"
	"net/http"
)

// Drain drains the instance without the five seconds in which the subcommand watches the service on the successor.
func (i *Instance) Drain() {
	t := i.c.t
	t.Helper()

	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", i.c.Socket(i.Name))
		},
	}}
	resp, err := client.Post("http://localhost/v1/drain?serviceWaitMs=0", "application/json", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("the drain of %s answers %s with %s, %v; want 200", i.Name, resp.Status, body, err)
	}
}
