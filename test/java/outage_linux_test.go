package java

import (
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestOutage checks when interlok.ha.outage ends an adapter. Outages.java has the cases.
func TestOutage(t *testing.T) {
	const lives = 7
	for _, tt := range []struct {
		which, limit string
		status       int
		text         string
	}{
		{"reconnects", "1s", 1, "started again within interlok.ha.outage=1s"},
		{"closed", "1s", 1, "started again within interlok.ha.outage=1s"},
		{"reconnects", "", lives, ""},
		{"harmless", "1s", lives, ""},
		{"invalid", "30", 1, `interlok.ha.outage is "30"`},
	} {
		t.Run(tt.which+"="+tt.limit, func(t *testing.T) {
			dir := t.TempDir()
			cmd := mockInstance(t, dir, tt.which, func(_ *http.Request, body string) (int, string) {
				if strings.Contains(body, "switchover") && strings.Contains(body, "-Dinterlok.ha.outage=5m") {
					touch(t, filepath.Join(dir, "seen"))
				}
				return http.StatusOK, "{}"
			})
			t.Parallel()

			cmd.Args[slices.Index(cmd.Args, "Limits")] = "Outages"
			if tt.limit != "" {
				cmd.Args = slices.Insert(cmd.Args, 1, "-Dinterlok.ha.outage="+tt.limit)
			}
			out, err := cmd.CombinedOutput()
			if cmd.ProcessState.ExitCode() != tt.status || !strings.Contains(string(out), tt.text) {
				t.Errorf("%v, want the status %d and %q\n%s", err, tt.status, tt.text, out)
			}
		})
	}
}

// TestOutageWarnsOfFailoverURL checks which broker URLs of the form "failover:..." cause a warning. No URL may cause
// one if the property interlok.ha.outage is off.
func TestOutageWarnsOfFailoverURL(t *testing.T) {
	warning := regexp.MustCompile(`interlok\.ha\.outage .* connection (\w+) .* failover: .* maxReconnectAttempts`)
	for limit, want := range map[string][]string{"5m": {"endless", "negative", "startup"}, "off": nil} {
		t.Run(limit, func(t *testing.T) {
			cmd := mockInstance(t, t.TempDir(), "urls", func(*http.Request, string) (int, string) {
				return http.StatusOK, "{}"
			})
			t.Parallel()

			cmd.Args[slices.Index(cmd.Args, "Limits")] = "Outages"
			cmd.Args = slices.Insert(cmd.Args, 1, "-Dinterlok.ha.outage="+limit)
			out, err := cmd.CombinedOutput()
			var got []string
			for _, match := range warning.FindAllStringSubmatch(string(out), -1) {
				got = append(got, match[1])
			}
			if cmd.ProcessState.ExitCode() != 7 || !slices.Equal(got, want) || strings.Contains(string(out), "secret") {
				t.Errorf("%v and warnings of %q, want the status 7, %q and no password\n%s", err, got, want, out)
			}
		})
	}
}

// TestOutageTimes passes written and random texts to the parser of interlok.ha.outage.
func TestOutageTimes(t *testing.T) {
	command := adapter(t, "Times")
	lab.Do(t, ".", "java", command[slices.Index(command, "-cp"):]...)
}
