package commit

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// releaseMain is the source of a function main. buildRelease appends it to a copy of instance_linux_test.go, so that
// the copy can be built as a program.
const releaseMain = `
func main() {
	if err := runInstance(os.Args[2], os.Args[3], os.Args[4:]); err != nil {
		println(err.Error())
		os.Exit(1)
	}
}
`

// buildRelease builds the program of an instance with the library of the latest release, and returns its path.
func buildRelease(t *testing.T) string {
	latest, err := os.ReadFile("../../compat/testdata/latest")
	must(t, err)
	source := t.TempDir()
	archive := filepath.Join(source, "source.tar")
	lab.Do(t, "../../..", "git", "archive", "--output="+archive, strings.TrimSpace(string(latest)))
	lab.Do(t, source, "tar", "-xf", archive)

	code, err := os.ReadFile("instance_linux_test.go")
	must(t, err)
	code = bytes.Replace(code, []byte("package commit"), []byte("package main"), 1)
	must(t, os.WriteFile(filepath.Join(source, "instance.go"), append(code, releaseMain...), 0o600))

	lab.Do(t, source, "env", "GOWORK=off", "go", "build", "-trimpath", "-o", "built", "instance.go")
	return filepath.Join(source, "built")
}
