package instance

import (
	"context"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/manual"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestReference describes the metrics of a master that has a slave, and has finished a message.
func TestReference(t *testing.T) {
	t.Parallel()
	c, addr := newCluster(t), system.FreeAddr(t)
	tokenFile := filepath.Join(c.dir, "token")
	if err := os.WriteFile(tokenFile, []byte(scraperToken), 0o600); err != nil {
		t.Fatal(err)
	}

	const calm = "failover.retries=20" // a lease that a busy machine keeps
	a := c.start("a", func(ctx context.Context, m *Master) error {
		succeed := func(context.Context) error { return nil }
		// Its promise has metrics even if the delivery finds no slave.
		_ = m.Profiler().Workflow("payments", profiler.Remember(time.Hour)).Deliver(ctx, "p-1", succeed)
		err := m.Profiler().Workflow("orders").Do(ctx, "o-1", succeed)
		<-ctx.Done()
		return err
	}, calm, "failover.admin.listen="+addr, "failover.admin.token.file="+tokenFile,
		"com.adaptris.profiler.plugin.factory=failover,metrics")
	expect(t, "a's mastership", a.masters)
	c.start("b", idle, calm)

	// These metrics have no sample at first.
	late := []string{"replication_lag_records", "steps_total", "admin_requests_total", "profile_runs_total"}
	var text string
	lacking := func(name string) bool { return !strings.Contains(text, "\ninterlok_ha_"+name+"{") }
	for end := time.Now().Add(patience); slices.ContainsFunc(late, lacking); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("one of %v has no sample:\n%s", late, text)
		}
		text = scrape(t, addr)
	}

	page := "# Metrics\n\n" +
		"The route `/metrics` serves these metrics in Prometheus's text format, and [monitor.md](../monitor.md) says " +
		"how to use them. Each name begins with `interlok_ha_`. To get the metrics `step_…` and `steps_total`, " +
		"enable the [`metrics` plugin](hooks.md#plugins-and-payloads). `interlok-ha run` also exports " +
		"`log_dropped_total`, which counts log lines that could not be written.\n" +
		manual.Header("name", "type", "labels", "meaning")
	family := regexp.MustCompile(`^interlok_ha_(\w+) (.*)\n# TYPE \w+ (\w+)\n(.*)`)
	label := regexp.MustCompile(`[{,](\w+)="`)
	rows := map[string]string{}
	for _, part := range strings.Split(text, "# HELP ")[1:] {
		m := family.FindStringSubmatch(part)
		var labels []string
		for _, l := range label.FindAllStringSubmatch(m[4], -1) {
			labels = append(labels, l[1])
		}
		if strings.HasPrefix(m[1], "half_done_") { // These have a sample only after a minute.
			labels = []string{"workflow"}
		}
		rows[m[1]] = manual.Row(manual.Code(m[1]), m[3], manual.Code(labels...), m[2])
	}
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		page += rows[name]
	}
	manual.Generated(t, "docs/reference/metrics.md", page)
}

const scraperToken = "a-token-that-is-long-enough-for-the-api"

func scrape(t *testing.T, addr string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+scraperToken)

	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
