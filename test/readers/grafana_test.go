package readers

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/node"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const token = "a-token-that-is-long-enough-for-the-api"

// deliverForever delivers each order twice, and lets every third one fail.
func deliverForever(ctx context.Context, m *node.Master) error {
	orders := m.Profiler().Workflow("orders")
	for n := 0; ctx.Err() == nil; n++ {
		ship := func(context.Context, string) (int, error) {
			time.Sleep(2 * time.Millisecond)
			if n/2%3 == 0 {
				return 0, profiler.Permanent(io.EOF)
			}
			return 1, nil
		}

		// The test reads the outcomes from the metrics.
		_ = orders.Deliver(ctx, fmt.Sprint(n/2), func(ctx context.Context) error {
			_, err := profiler.Effect(ctx, "ship", "", ship)
			return err
		})
	}
	return nil
}

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// startBusyInstance runs an instance without the plugin metrics, and returns the address of its API.
func startBusyInstance(t *testing.T) string {
	dir := system.SocketDir(t)
	addr := system.FreeAddr(t)
	cfg := node.Config{Environ: []string{"HOME=" + dir}, SocketPath: filepath.Join(dir, "a.sock"), Set: []string{
		"failover.cluster=readers", "failover.name=a", "failover.interface=lo", "failover.delay=100",
		"failover.retries=20", fmt.Sprint("failover.port=", system.FreePort(t)), "failover.state.dir=" + dir + "/state",
		"failover.admin.listen=" + addr, "failover.admin.reader.token.file=" + writeFile(t, dir+"/token", token),
	}}

	ended := make(chan error, 1)
	go func() { ended <- node.Run(t.Context(), cfg, deliverForever) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return addr
}

// startPrometheus runs a Prometheus that scrapes the target with the token, and as the job "stranger" without it. It
// returns the address of that Prometheus.
func startPrometheus(t *testing.T, target string) string {
	dir := t.TempDir()
	addr := system.FreeAddr(t)
	config := writeFile(t, dir+"/prometheus.yml", fmt.Sprintf(`
global: {scrape_interval: 500ms}
scrape_configs:
  - {job_name: interlok-ha, authorization: {credentials: %q}, static_configs: [{targets: [%[2]q]}]}
  - {job_name: stranger, static_configs: [{targets: [%[2]q]}]}
`, token, target))

	cmd := exec.CommandContext(t.Context(), "prometheus", "--log.level=error",
		"--config.file="+config, "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+addr)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test has killed it.
	return addr
}

// query returns the values that a query has now.
func query(prometheus, expr string) (values []string, _ error) {
	resp, err := http.PostForm("http://"+prometheus+"/api/v1/query", url.Values{"query": {expr}})
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()

	var answer struct {
		Error string
		Data  struct{ Result []struct{ Value [2]any } }
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || answer.Error != "" {
		return nil, fmt.Errorf("status %d: %s %w", resp.StatusCode, answer.Error, err)
	}
	for _, sample := range answer.Data.Result {
		values = append(values, fmt.Sprint(sample.Value[1]))
	}
	return values, nil
}

func TestQueriesOfTheGrafanaDashboardInPrometheus(t *testing.T) {
	t.Parallel()
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	b, err := os.ReadFile("../../packaging/grafana.json")
	if err != nil || json.Unmarshal(b, &dashboard) != nil {
		t.Fatalf("the dashboard cannot be read: %v", err)
	}

	prometheus := startPrometheus(t, startBusyInstance(t))
	await := func(expr string, isExpected func(values []string) bool) {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
			values, err := query(prometheus, expr)
			if err == nil && isExpected(values) {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("%s returns %q, %v", expr, values, err)
			}
		}
	}
	isPositive := func(v string) bool { return v != "0" && v != "NaN" }
	hasPositive := func(values []string) bool { return slices.ContainsFunc(values, isPositive) }

	// A healthy instance that was master from the first scrape on may have nothing to show in these panels.
	expected := map[string]func([]string) bool{
		"Problems":                 func([]string) bool { return true },
		"Changes of master":        func([]string) bool { return true },
		"Half-done messages":       func([]string) bool { return true },
		"Oldest half-done message": func([]string) bool { return true },
		"Votes":                    func(values []string) bool { return len(values) > 0 },
		"Messages in flight":       func(values []string) bool { return len(values) > 0 },
		"Time without a service":   func(values []string) bool { return len(values) > 0 },
	}
	variables := strings.NewReplacer(
		"$cluster", "readers", "$exported_cluster", "", "$__rate_interval", "1m", "$__range", "1h")
	for _, panel := range dashboard.Panels {
		isExpected := expected[panel.Title]
		if isExpected == nil {
			isExpected = hasPositive
		}
		for _, target := range panel.Targets {
			await(variables.Replace(target.Expr), isExpected)
		}
	}

	await(`interlok_ha_master{job="stranger"}`, hasPositive)
	values, err := query(prometheus, `{job="stranger", workflow="orders", kind!=""}`)
	if err != nil || len(values) > 0 {
		t.Errorf("without the token Prometheus gets %d series about steps, error %v; want none", len(values), err)
	}
}
