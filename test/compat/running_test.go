//go:build linux

package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// running are the facts of a master and a slave: fields of what they print,
// metrics, routes, exit codes.
func running(t *testing.T, program string) (facts []string) {
	t.Helper()
	c := lab.New(t)
	start := func(name string) *lab.Instance {
		return c.Run(lab.Run{Name: name, Command: c.Worker(), Program: []string{program, "run"}, Set: []string{
			"failover.admin.listen=127.0.0.1:0", "com.adaptris.profiler.plugin.factory=failover,metrics",
		}})
	}
	a := start("a")
	a.WaitState(admin.StateMaster, time.Minute)
	c.WaitSpans(1)
	b := start("b")
	a.WaitStatus("a slave in sync", time.Minute, func(s admin.Status) bool { return len(s.Peers) == 1 && s.Cache != nil && len(s.Cache.InSync) == 1 })
	b.WaitStatus("its master", time.Minute, func(s admin.Status) bool { return s.Master != nil })
	// Some fields appear only while an instance starts, and one program must not be sampled earlier than the other.
	for _, i := range []*lab.Instance{a, b} {
		i.WaitStatus("both are ready", time.Minute, func(s admin.Status) bool {
			ready := !s.Instance.Starting && len(s.Instance.Unready) == 0
			return ready && len(s.Peers) == 1 && len(s.Peers[0].Unready) == 0
		})
		i.WaitStatus("the settings are compared", time.Minute, func(s admin.Status) bool {
			return s.Comparison != nil && len(s.Comparison.Unknown) == 0
		})
	}
	b.WaitStatus("the master's view of the copies", time.Minute, func(admin.Status) bool {
		stats, _ := call(t, program, "cache", "stats", "-o", "json", "--socket", c.Socket("b"))
		return strings.Contains(stats, `"slavesAgeMs"`)
	})

	for _, i := range []*lab.Instance{a, b} {
		socket := c.Socket(i.Name)
		for _, line := range []string{
			"is-master", "status", "cache put k v", "cache get k", "cache get none", "cache ls", "cache stats", "cache in-flight", "cache rm none", "switchover --to nobody",
		} {
			args := append(strings.Fields(line), "-o", "json", "--socket", socket)
			out, code := call(t, program, args...)
			facts = append(facts, fmt.Sprintf("exit %d of %s, asked of %s", code, line, i.Name))
			var v any
			if json.Unmarshal([]byte(out), &v) == nil {
				facts = append(facts, fields("field "+line+" ", v)...)
			}
		}
		facts = append(facts, metrics(get(t, socket, "/metrics"))...)
	}

	// These fields depend on timing: whether an instance has seen the service begin, and whether the master's report
	// dates from before the slave was in sync. The schema still has them.
	facts = slices.DeleteFunc(facts, func(f string) bool {
		return strings.HasSuffix(f, ".service.orEarlier bool") || strings.HasSuffix(f, ".behindBytes float64")
	})

	var doc map[string]any
	if err := json.Unmarshal([]byte(get(t, c.Socket("a"), "/v1/openapi.json")), &doc); err != nil {
		t.Fatal(err)
	}
	return append(append(facts, document("route", doc["paths"])...), document("schema", doc["components"])...)
}

func get(t testing.TB, socket, path string) string {
	t.Helper()
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
	resp, err := client.Get("http://localhost" + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %d, %v", path, resp.StatusCode, err)
	}
	return string(b)
}

// fields are the names and types of what a JSON value holds.
func fields(at string, v any) (facts []string) {
	switch v := v.(type) {
	case map[string]any:
		for name, value := range v {
			facts = append(facts, fields(at+"."+name, value)...)
		}
	case []any:
		for _, value := range v {
			facts = append(facts, fields(at+"[]", value)...)
		}
	case nil: // of any type
	default:
		facts = append(facts, fmt.Sprintf("%s %T", at, v))
	}
	return facts
}

var (
	sample = regexp.MustCompile(`(?m)^(interlok_ha_\w+)(?:\{(.*)\})? `)
	label  = regexp.MustCompile(`(\w+)="([^"]*)"`)
)

// metrics are the names, kinds and labels of samples. The values of labels count
// where their list is closed.
func metrics(text string) (facts []string) {
	for line := range strings.Lines(text) {
		if kind, ok := strings.CutPrefix(line, "# TYPE "); ok {
			facts = append(facts, "metric "+strings.TrimSpace(kind))
		}
	}
	for _, m := range sample.FindAllStringSubmatch(text, -1) {
		for _, l := range label.FindAllStringSubmatch(m[2], -1) {
			fact := "metric " + m[1] + " by " + l[1]
			switch l[1] {
			case "cause", "role", "state", "result":
				fact += " " + l[2]
			}
			facts = append(facts, fact)
		}
	}
	return facts
}

// document flattens an OpenAPI document. The order of lists, and words for
// people, are no facts.
func document(at string, v any) (facts []string) {
	switch v := v.(type) {
	case map[string]any:
		for name, value := range v {
			if _, text := value.(string); text && (name == "description" || name == "summary" || name == "example") {
				continue
			}
			facts = append(facts, document(at+" "+name, value)...)
		}
	case []any:
		for _, value := range v {
			key := "[]"
			if m, ok := value.(map[string]any); ok && m["name"] != nil {
				key = fmt.Sprint(m["name"])
			}
			facts = append(facts, document(at+" "+key, value)...)
		}
	default:
		facts = append(facts, fmt.Sprint(at, " = ", v))
	}
	return facts
}
