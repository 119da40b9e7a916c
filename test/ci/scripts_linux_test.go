package ci

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func logFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestOnlyListedReasonsPermitASkip(t *testing.T) {
	const passed = "ok  \texample.com/a\t0.1s\n"
	for reason, permitted := range map[string]bool{
		"a system test: SYSTEM_TESTS=1 runs it":        true,
		"needs -full":                                  true,
		"this needs root, the user nobody and setpriv": false,
		"haproxy is not installed":                     false,
		"":                                             false,
	} {
		log := logFile(t, "=== RUN   TestA/x\n    a_test.go:7: "+reason+"\n"+
			"=== RUN   TestA/y\n    a_test.go:9: needs -cold\n"+
			"--- PASS: TestA (0.00s)\n    --- SKIP: TestA/x (0.00s)\n    --- SKIP: TestA/y (0.00s)\nPASS\n"+passed)
		out, err := exec.Command("awk", "-f", "../../.ci/skips.awk", "../../.ci/skips.txt", log).CombinedOutput()
		if (err == nil) != permitted || (string(out) == passed) != permitted {
			t.Errorf("the reason %q gives %v and:\n%s", reason, err, out)
		}
	}
}

func TestSummaryShowsWhyAPackageFailed(t *testing.T) {
	for _, cause := range []string{
		"panic: f.Context was called inside the fuzz target\n\ngoroutine 7 [running]:\n\ta_test.go:25\n",
		"fatal error: concurrent map writes\n",
		"WARNING: DATA RACE\nRead at 0x1\n",
		"goleak: Errors on successful test run\n",
		"# example.com/a\na.go:1:1: undefined: x\n",
		"--- FAIL: TestA (0.00s)\n    a_test.go:7: it is wrong\n",
	} {
		cause += "FAIL\texample.com/a\t0.1s\n"
		log := logFile(t, cause+strings.Repeat("ok  \texample.com/b\t0.1s\n", 50))
		out, err := exec.Command("awk", "-f", "../../.ci/failures.awk", log, log).CombinedOutput()
		if err != nil || !strings.HasPrefix(string(out), cause) {
			t.Errorf("the summary lacks %q: %v\n%s", cause, err, out)
		}
	}
}
