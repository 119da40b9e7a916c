package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// fromClone has go get packages of this clone in place of GitHub. Its own cache stands in for
// the proxy, which is asked for what is not there.
func fromClone(t *testing.T) {
	t.Helper()
	clone, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"GOPROXY":    "file://" + command(t, "", "go", "env", "GOMODCACHE") + "/cache/download," + command(t, "", "go", "env", "GOPROXY"),
		"GOMODCACHE": filepath.Join(t.TempDir(), "mod"),
		"GOFLAGS":    os.Getenv("GOFLAGS") + " -modcacherw -trimpath",
		"GOPRIVATE":  "github.com/interlok-ha",
		"GOSUMDB":    "off",
		"GOWORK":     "off",

		"GIT_CONFIG_COUNT":   "1",
		"GIT_CONFIG_KEY_0":   "url.file://" + clone + ".insteadOf",
		"GIT_CONFIG_VALUE_0": "https://github.com/interlok-ha/interlok-ha",
	} {
		t.Setenv(name, value)
	}
}

// TestAdapters gets each adapter into an empty module.
func TestAdapters(t *testing.T) {
	system.Test(t)
	adapters, err := filepath.Glob("../../profiler/*/go.mod")
	if err != nil || len(adapters) == 0 {
		t.Fatal("no adapters", err)
	}
	fromClone(t)
	for _, file := range adapters {
		name := filepath.Base(filepath.Dir(file))
		t.Run(name, func(t *testing.T) {
			if text := read(t, file); !strings.Contains(text, "\nreplace github.com/interlok-ha/interlok-ha => ../..\n") {
				t.Error("a clone builds it with a released module")
			}
			dir := t.TempDir()
			pkg := "github.com/interlok-ha/interlok-ha/profiler/" + name
			write(t, filepath.Join(dir, "main.go"), "package main\n\nimport _ \""+pkg+"\"\n\nfunc main() {}\n", 0o600)
			command(t, dir, "go", "mod", "init", "example.com/try")
			command(t, dir, "go", "get", pkg)
			command(t, dir, "go", "build", "-o", os.DevNull, ".")
		})
	}
}
