package install

import (
	"os"
	"os/exec"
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

// Without tags, `go get` of an adapter brings the commit of the core that the adapter requires. That commit has to have
// this version, and the fixes that the changelog lists for it. The version alone may have been set before the fixes.
func TestAdaptersRequireThisVersion(t *testing.T) {
	system.Test(t)
	const versionFile, versionLine = "internal/release/release.go", `(?m)^const Version = "(.*)"`
	want := find(t, read(t, "../../"+versionFile), versionLine)
	wantFixes := countFixes(read(t, "../../CHANGELOG.md"), want)

	adapters, err := filepath.Glob("../../profiler/*/go.mod")
	if err != nil || len(adapters) == 0 {
		t.Fatal("no adapters", err)
	}
	for _, file := range adapters {
		commit := find(t, read(t, file), `interlok-ha/interlok-ha v\S+-([0-9a-f]{12})\b`)
		if exec.CommandContext(t.Context(), "git", "merge-base", "--is-ancestor", commit, "HEAD").Run() != nil {
			t.Fatalf("%s requires %s, which is not in this history; run packaging/require-core.sh", file, commit)
		}

		got := find(t, command(t, "../..", "git", "show", commit+":"+versionFile), versionLine)
		if got != want {
			t.Errorf("%s requires a commit of version %s, want %s; run packaging/require-core.sh", file, got, want)
		}

		gotFixes := countFixes(command(t, "../..", "git", "show", commit+":CHANGELOG.md"), want)
		if gotFixes < wantFixes {
			t.Errorf("%s requires a commit whose changelog has %d fixes for %s, want %d; run packaging/require-core.sh",
				file, gotFixes, want, wantFixes)
		}
	}
}

// countFixes returns how many important fixes the changelog lists for the version.
func countFixes(changelog, version string) int {
	_, release, _ := strings.Cut(changelog, "\n## "+version+"\n")
	release, _, _ = strings.Cut(release, "\n## ")
	_, fixes, _ := strings.Cut(release, "\n### Important fixes\n")
	fixes, _, _ = strings.Cut(fixes, "\n### ")
	return strings.Count(fixes, "\n- ")
}

// After a release, `go get` finds each adapter by its tag, and with it the core of that release.
func TestTaggedAdapters(t *testing.T) {
	system.Test(t)
	const core, release = "github.com/interlok-ha/interlok-ha", "v0.99.0"
	origin := t.TempDir()
	command(t, "../..", "git", "clone", "-q", "--no-tags", ".", origin)
	command(t, origin, "git", "tag", release)
	tags := command(t, origin, "bash", "packaging/tag-adapters.sh", release)
	adapters, err := filepath.Glob("../../profiler/*/go.mod")
	if err != nil || len(strings.Fields(tags)) != len(adapters) {
		t.Fatalf("the adapters %q have got the tags %q: %v", adapters, tags, err)
	}
	first := command(t, origin, "git", "show-ref", "--tags")
	command(t, origin, "bash", "packaging/tag-adapters.sh", release)
	if again := command(t, origin, "git", "show-ref", "--tags"); again != first {
		t.Errorf("a repeated job moves the tags from\n%s\nto\n%s", first, again)
	}

	fromClone(t)
	t.Setenv("GIT_CONFIG_KEY_0", "url.file://"+origin+".insteadOf")
	for _, adapter := range []string{core + "/profiler/franz", core + "/profiler/natshook"} {
		dir := t.TempDir()
		command(t, dir, "go", "mod", "init", "example.com/try")
		command(t, dir, "go", "get", adapter)
		for _, module := range []string{core, adapter} {
			if got := command(t, dir, "go", "list", "-m", "-f", "{{.Version}}", module); got != release {
				t.Errorf("go get %s selects %s of %s, want %s", adapter, got, module, release)
			}
		}
	}
}
