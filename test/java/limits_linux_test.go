package java

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// mockInstance returns the command of the adapter Limits, with an instance that the handler plays. The handler gets
// the body of each request, and returns the status and the body of the answer.
func mockInstance(t *testing.T, dir, which string, handle func(*http.Request, string) (int, string)) *exec.Cmd {
	t.Helper()
	command := slices.Insert(adapter(t, "Limits", dir, which), 1, "-Xmx48m")
	instance := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		status, answer := handle(r, string(body))
		w.WriteHeader(status)
		_, _ = io.WriteString(w, answer)
	}))
	t.Cleanup(instance.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 2*soon)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = append(os.Environ(), "INTERLOK_HA_URL="+instance.URL)
	return cmd
}

func TestServiceWithoutAConnectionIsNotFenced(t *testing.T) {
	dir := t.TempDir()
	cmd := mockInstance(t, dir, "services", func(_ *http.Request, body string) (int, string) {
		if strings.Contains(body, `"fence"`) && !strings.Contains(body, `"producer","step":"small`) {
			return http.StatusServiceUnavailable, `{"kind":"no-replica"}`
		}
		return http.StatusOK, `{"fence":{"token":"t","forMs":1000}}`
	})

	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()

	lab.Wait(t, "the producer has published", 2*soon, func() bool { return count(journal(t, dir), "published") == 1 })
}

// The jar of 0.1.0 has stored a message under its name alone, without a hash and a number.
func TestMessageStoredUnderItsNameIsInherited(t *testing.T) {
	command := adapter(t, "Limits", t.TempDir(), "publish")
	c := lab.New(t, append([]string{"failover.quorum=1"}, lab.Fast...)...)
	lab.Do(t, ".", "tar", "--extract", "--no-same-owner", "--directory", c.Dir,
		"--file", "../compat/stored/testdata/0.1.0/jar.tar.gz")

	// The stored files belong to one name, and lab ends the processes of a cluster by its unique one.
	unique := c.Name
	c.Name = "shop"
	defer func() { c.Name = unique }()

	c.Start("a", command...).WaitState(admin.StateMaster, soon)
	var all []admin.CacheEntry
	lab.Wait(t, "the end of a message", 2*soon, func() bool {
		all = entries(t, c, "a", "ls")
		return slices.ContainsFunc(all, func(e admin.CacheEntry) bool { return e.State == admin.MessageDone })
	})

	if len(all) != 1 || all[0].Key != "small/small" {
		t.Errorf("the entries are %+v, want only the stored message small/small", all)
	}
}

func TestAdapterDoesNotStartWithAnInstanceOfAnotherLevel(t *testing.T) {
	for _, tt := range []struct {
		name           string
		status         int
		greeting, want string
	}{
		{"the instance is too old", http.StatusOK, `{"openapi":"3"}`, "upgrade the instances first"},
		{"the jar is too old", http.StatusConflict, `{"kind":"refused","detail":"upgrade the jar"}`, "upgrade the jar"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			out, err := mockInstance(t, dir, "connected", func(r *http.Request, _ string) (int, string) {
				if r.Header.Get("Interlok-Ha-Level") == "" {
					t.Errorf("the request for %s announces no level", r.URL.Path)
				}
				if r.URL.Path == "/v1/openapi.json" {
					return tt.status, tt.greeting
				}
				return http.StatusOK, `{"fence":{"token":"t","forMs":1000}}`
			}).CombinedOutput()

			if err == nil || !strings.Contains(string(out), tt.want) {
				t.Errorf("the adapter has ended with %v, want a failure with %q\n%s", err, tt.want, out)
			}
		})
	}
}

func TestConnectedServiceIsFencedOnceForAllParts(t *testing.T) {
	var fences atomic.Int32
	out, err := mockInstance(t, t.TempDir(), "connected", func(_ *http.Request, body string) (int, string) {
		if strings.Contains(body, `"fence"`) && fences.Add(1) == 1 {
			return http.StatusServiceUnavailable, `{"kind":"no-replica"}`
		}
		return http.StatusOK, `{"fence":{"token":"t","forMs":1000}}`
	}).CombinedOutput()
	if n := fences.Load(); err != nil || n != 2 {
		t.Errorf("%v, %d fences, want one that is refused and one that is granted\n%s", err, n, out)
	}
}

// TestJavaEnds checks that Java does not outlive its adapter, and that it outlives a restart.
func TestJavaEnds(t *testing.T) {
	for _, tt := range []struct {
		which, option string
		status        int
		text          string
	}{
		{"start", "-Dport.taken=true", 1, "the adapter has failed to start"},
		{"channel", "-Dnone", 1, "all its channels have failed"},
		{"no-broker", "-DoperationTimeout=500", 1, "500 ms has passed, and the channel"},
		{"unreadable", "-Dhandler=misspelt", 1, "ClassNotFoundException: misspelt"},
		{"stop", "-Dhandler=failover-event-handler", 0, "the adapter was stopped"},
		{"restart", "-Dnone", 7, ""},
	} {
		t.Run(tt.which, func(t *testing.T) {
			cmd := mockInstance(t, t.TempDir(), tt.which, func(*http.Request, string) (int, string) {
				return http.StatusOK, "{}"
			})
			t.Parallel()
			cmd.Args = slices.Insert(cmd.Args, 1, tt.option)
			out, err := cmd.CombinedOutput()
			if cmd.ProcessState.ExitCode() != tt.status || !strings.Contains(string(out), tt.text) {
				t.Errorf("%v, want the status %d and %q\n%s", err, tt.status, tt.text, out)
			}
		})
	}
}

func TestStopAtARefusedFenceIsNotProlonged(t *testing.T) {
	var fences, stops atomic.Int32
	cmd := mockInstance(t, t.TempDir(), "stop-at-fence", func(_ *http.Request, body string) (int, string) {
		if strings.Contains(body, `"fence"`) {
			fences.Add(1)
			return http.StatusServiceUnavailable, `{"kind":"no-replica"}`
		}
		if strings.Contains(body, `"stopping"`) && fences.Load() > 0 {
			stops.Add(1)
		}
		return http.StatusOK, "{}"
	})
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lab.Wait(t, "the producer waits", 2*soon, func() bool { return fences.Load() > 1 })
	_, _ = cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()
	if n := stops.Load(); n != 1 {
		t.Errorf("the stop was declared %d times, want once", n)
	}
}
