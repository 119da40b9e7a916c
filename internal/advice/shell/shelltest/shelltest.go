// Package shelltest lets a test decide which clusters its machine seems to have.
package shelltest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// InstallFirst makes the named cluster the first of this machine until the test ends, which must not be parallel. It
// returns the folder that stands for [shell.SystemDir].
func InstallFirst(t *testing.T, cluster string) (dir string) {
	t.Helper()
	shell.Root = t.TempDir()
	t.Cleanup(func() { shell.Root = "/" })

	dir = filepath.Join(shell.Root, shell.SystemDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{shell.SettingsFile: "failover.cluster = " + cluster, "key": "secret"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
