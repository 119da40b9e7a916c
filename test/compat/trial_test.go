//go:build linux

package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// trial is one run of a scenario. The user's program is the command of a single instance, which commits on disk.
type trial struct {
	t        testing.TB
	cluster  *lab.Cluster
	instance *lab.Instance
	// binary is the interlok-ha that runs the instance and the subcommands.
	binary  string
	command []string
	// notes are the outcomes that the scenario has seen itself, such as responses.
	notes []string
}

func newTrial(t testing.TB, binary string, command []string) *trial {
	// A busy machine keeps a lease of 5 s.
	settings := []string{"failover.quorum=1", "failover.delay=250ms", "failover.retries=20"}
	r := &trial{t: t, cluster: lab.New(t, settings...), binary: binary}
	r.command = append([]string{"sh", "-c", `cd "$0" && exec "$@" >>printed`, r.cluster.Dir}, command...)
	r.create("printed")
	return r
}

// play runs a scenario, and returns its outcomes: what the program has printed, the notes, and the final states.
func play(t *testing.T, binary string, command []string, scenario func(*trial)) []string {
	r := newTrial(t, binary, command)
	r.start()
	scenario(r)
	outcomes := slices.Concat(r.printed(), r.notes, r.finalStates())
	r.instance.KillHard()
	for i := range outcomes {
		outcomes[i] = strings.TrimSpace(strings.ReplaceAll(outcomes[i], r.cluster.Name, "CLUSTER"))
	}
	return outcomes
}

// start starts the instance, and waits until the program has printed "ready".
func (r *trial) start() {
	r.t.Helper()
	before := r.count("ready")
	r.instance = r.cluster.Run(lab.Run{Name: "a", Program: []string{r.binary, "run"}, Command: r.command})
	r.await("ready", before+1)
}

// restart ends the instance and its program, and starts the next term. SIGKILL is a crash, and SIGTERM a planned stop.
func (r *trial) restart(signal syscall.Signal) {
	r.t.Helper()
	r.end(signal)
	r.start()
}

func (r *trial) end(signal syscall.Signal) {
	r.t.Helper()
	r.instance.Signal(signal)
	r.instance.Exit(time.Minute)
	lab.Wait(r.t, "the end of the program", time.Minute, func() bool { return len(r.cluster.Descendants()) == 0 })
}

// path returns the path of a file in the program's working directory.
func (r *trial) path(name string) string { return filepath.Join(r.cluster.Dir, name) }

// create and remove change the files by which a scenario makes the program's receivers fail or wait.
func (r *trial) create(name string) { check(os.WriteFile(r.path(name), nil, 0o600)) }
func (r *trial) remove(name string) { check(os.Remove(r.path(name))) }

func (r *trial) printed() []string {
	return slices.Collect(strings.Lines(string(must(os.ReadFile(r.path("printed"))))))
}

// count returns how many of the printed lines begin with prefix.
func (r *trial) count(prefix string) int {
	return len(slices.DeleteFunc(r.printed(), func(line string) bool { return !strings.HasPrefix(line, prefix) }))
}

// await waits until the program has printed n lines that begin with prefix.
func (r *trial) await(prefix string, n int) {
	r.t.Helper()
	lab.Wait(r.t, fmt.Sprintf("%d lines %q", n, prefix), time.Minute, func() bool { return r.count(prefix) >= n })
}

// note adds an outcome.
func (r *trial) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// do calls a subcommand, which has to succeed, and returns its output.
func (r *trial) do(args ...string) string {
	r.t.Helper()
	return lab.Do(r.t, r.cluster.Dir, r.binary, append(args, "--socket", r.cluster.Socket("a"))...)
}

// post sends a request to the program, and notes the response. Each header has the form "NAME: VALUE".
func (r *trial) post(path, body string, headers ...string) {
	r.t.Helper()
	response, err := r.send(r.t.Context(), path, body, headers)
	if err != nil {
		r.t.Fatal(err)
	}
	r.note("response to %s %v: %s", path, headers, response)
}

// postAndLeave sends a request whose response is no outcome. Its caller hangs up when leave is called.
func (r *trial) postAndLeave(path, body string, headers ...string) (leave func()) {
	ctx, leave := context.WithCancel(r.t.Context())
	go func() { _, _ = r.send(ctx, path, body, headers) }()
	return leave
}

// send returns the status, the headers and the body of a response in one line.
func (r *trial) send(ctx context.Context, path, body string, headers []string) (string, error) {
	request := must(http.NewRequestWithContext(ctx, http.MethodPost, "http://localhost"+path, strings.NewReader(body)))
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Add(name, value)
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", r.path("http.sock"))
	}
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	response.Header.Del("Date")
	response.Header.Del("Content-Length")
	return fmt.Sprintf("%d %v %q", response.StatusCode, response.Header, text), err
}

func (r *trial) messages(query string) []admin.Message {
	r.t.Helper()
	var list struct{ Messages []admin.Message }
	check(json.Unmarshal([]byte(get(r.t, r.cluster.Socket("a"), "/v1/messages"+query)), &list))
	return list.Messages
}

// awaitEnd waits until the messages or runs have left flight, or are given up. Reports reach the cache with a delay.
func (r *trial) awaitEnd(ids ...string) {
	r.t.Helper()
	for _, id := range ids {
		ended := func(m admin.Message) bool { return m.ID == id && (!m.InFlight || m.State == "given-up") }
		lab.Wait(r.t, "the end of "+id, time.Minute, func() bool { return slices.ContainsFunc(r.messages(""), ended) })
	}
}

// finalStates returns the states of the messages, those that are listed as repeated, and the user's own entries.
func (r *trial) finalStates() (list []string) {
	r.t.Helper()
	isMessage := map[string]bool{}
	for _, m := range r.messages("") {
		isMessage[m.Key] = true
		list = append(list, fmt.Sprintf("message %s of %s is %s", m.ID, m.Workflow, m.State))
	}
	for _, m := range r.messages("?state=repeated") {
		list = append(list, fmt.Sprintf("message %s is listed as repeated", m.ID))
	}
	var listed struct{ Entries []admin.CacheEntry }
	check(json.Unmarshal([]byte(r.do("cache", "ls", "-o", "json")), &listed))
	for _, e := range listed.Entries {
		if !isMessage[e.Key] && e.State == "" {
			list = append(list, fmt.Sprintf("entry %s = %q", e.Key, r.do("cache", "get", e.Key)))
		}
	}
	slices.Sort(list)
	return list
}
