package ci

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// javaAfterChange makes a repository in which only the file $1 differs from the latest release, and runs the step java.
// If the step is due, it succeeds at the point where it would install its tools.
const javaAfterChange = `
unset $(git rev-parse --local-env-vars)
git init -q
mkdir -p test/compat/testdata "$(dirname "$1")"
git write-tree >test/compat/testdata/latest
echo changed >"$1"
git add "$1"
echo 'need_maven() { exit 0; }' >>.ci/helpers.sh
bash .ci/run java
`

func TestJavaIsDueIfTheClientOrItsRoutesHaveChanged(t *testing.T) {
	for changed, want := range map[string]string{
		"clients/java/src/Client.java":      "ok",
		"test/java/java_linux_test.go":      "ok",
		"internal/admin/steps.go":           "ok",
		"instance/internal/steps/steps.go":  "ok",
		"internal/message/ledger/ledger.go": "ok",
		"internal/admin/adminserver/a.go":   "ok",
		"internal/admin/steps_test.go":      "not due",
		"clients/java/README.md":            "not due",
		"flow/items.go":                     "not due",
	} {
		t.Run(changed, func(t *testing.T) {
			t.Parallel()
			cmd := exec.Command("bash", "-ec", javaAfterChange, "bash", changed)
			cmd.Dir = t.TempDir()
			if err := os.CopyFS(filepath.Join(cmd.Dir, ".ci"), os.DirFS("../../.ci")); err != nil {
				t.Fatal(err)
			}

			out, err := cmd.CombinedOutput()
			if err != nil || !regexp.MustCompile(`summary\njava +`+want+` `).Match(out) {
				t.Errorf("got the error %v and this output, want %q in the summary:\n%s", err, want, out)
			}
		})
	}
}
