//go:build linux

package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const webVerb = "e2e-web"

// web is a service that listens at once, and needs a second until it is ready.
func web(addr string) {
	var ready atomic.Bool
	time.AfterFunc(time.Second, func() { ready.Store(true) })
	err := http.ListenAndServe(addr, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ready.Load() {
			_, _ = io.WriteString(w, "ready at "+addr)
			return
		}
		if r.URL.Path == "/up" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = io.WriteString(w, "not ready")
	}))
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// TestHAProxy has HAProxy ask /master in front of two instances, and masters killed:
// no request reaches a service that is not ready.
func TestHAProxy(t *testing.T) {
	t.Parallel()
	c := lab.New(t, lab.Fast...)
	program, err := exec.LookPath("haproxy")
	if err != nil {
		t.Skip("haproxy is not installed")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	front, config := system.FreeAddr(t), &strings.Builder{}
	fmt.Fprintf(config, `defaults
	mode http
	retries 0
	timeout connect 5s
	timeout client 1m
	timeout server 1m
listen service
	bind %s
	option httpchk GET /master
	default-server check inter 250 fall 1 rise 1
	stats uri /stats
`, front)
	start := map[string]func() *lab.Instance{}
	served := map[string]string{}
	for _, name := range []string{"a", "b"} {
		addr, api := system.FreeAddr(t), system.FreeAddr(t)
		check := filepath.Join(c.Dir, "check-"+name)
		if err := os.WriteFile(check, fmt.Appendf(nil, "#!/bin/sh\nif %s is-master -q; then curl -fs http://%s/up; fi\n", lab.Binary(), addr), 0o700); err != nil {
			t.Fatal(err)
		}
		start[name] = func() *lab.Instance {
			return c.Run(lab.Run{Name: name, Command: []string{self, webVerb, addr}, Set: []string{"failover.health.command=" + check, "failover.admin.listen=" + api}})
		}
		served["ready at "+addr] = name
		_, port, _ := net.SplitHostPort(api)
		fmt.Fprintf(config, "\tserver %s %s port %s\n", name, addr, port)
	}
	file := filepath.Join(c.Dir, "haproxy.cfg")
	if err := os.WriteFile(file, []byte(config.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	proxy := exec.Command(program, "-db", "-f", file)
	proxy.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	proxy.Stdout, proxy.Stderr = os.Stderr, os.Stderr
	if err := proxy.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = proxy.Process.Kill(); _ = proxy.Wait() })

	client := http.Client{Timeout: soon, Transport: &http.Transport{DisableKeepAlives: true}}
	get := func(path string) string {
		r, err := client.Get("http://" + front + path)
		if err != nil {
			return ""
		}
		defer r.Body.Close()
		body, _ := io.ReadAll(r.Body)
		if string(body) == "not ready" {
			t.Error("a request reached a service that is not ready")
		}
		return string(body)
	}
	// Until its first checks HAProxy takes every server for a good one.
	lab.Wait(t, "HAProxy has looked", soon, func() bool { return strings.Count(get("/stats;csv"), ",DOWN,") == 3 })
	instances := map[string]*lab.Instance{"a": start["a"](), "b": start["b"]()}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	last := ""
	for range count(4, 40) {
		// Until HAProxy sends everything to one of them that was not killed just now.
		for deadline, same, server := time.Now().Add(soon), 0, ""; same < 20; <-tick.C {
			if time.Now().After(deadline) {
				t.Fatal("nobody serves")
			}
			if now := served[get("/")]; now == "" || now != server {
				server, same = now, 0
			} else {
				same++
			}
			if same == 20 {
				last = server
			}
		}
		instances[last].KillHard()
		instances[last] = start[last]()
	}
}
