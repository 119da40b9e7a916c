package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// smallRepository is a git repository of version 0.8.0, with one adapter and the script that checks a release.
type smallRepository struct {
	t   *testing.T
	dir string
}

func newSmallRepository(t *testing.T) smallRepository {
	t.Helper()
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	r := smallRepository{t, t.TempDir()}
	command(t, r.dir, "git", "init", "-q")

	r.commit("packaging/check-release.sh", read(t, "../../packaging/check-release.sh"))
	r.commit("internal/release/release.go", "const Version = \"0.8.0\"\n")
	r.require(command(t, r.dir, "git", "rev-parse", "--short=12", "HEAD"))
	return r
}

// commit writes a file, and commits it.
func (r smallRepository) commit(file, text string) {
	r.t.Helper()
	command(r.t, r.dir, "mkdir", "-p", filepath.Dir(file))
	write(r.t, filepath.Join(r.dir, file), text, 0o600)

	command(r.t, r.dir, "git", "add", file)
	command(r.t, r.dir, "git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qm", file)
}

// require lets the adapter require a commit of the core.
func (r smallRepository) require(commit string) {
	r.t.Helper()
	r.commit("profiler/franz/go.mod", "require github.com/interlok-ha/interlok-ha v0.0.0-20270101000000-"+commit+"\n")
}

// wantRefusal checks a release, which must fail with the given words. Without any words it must pass.
func (r smallRepository) wantRefusal(tag, words string) {
	r.t.Helper()
	script := filepath.Join(r.dir, "packaging/check-release.sh")
	output, err := exec.CommandContext(r.t.Context(), "bash", script, tag).CombinedOutput()

	refused := err != nil
	if refused != (words != "") || !strings.Contains(string(output), words) {
		r.t.Errorf("the check of %s printed %q and ended with %v, want the refusal %q", tag, output, err, words)
	}
}

func TestReleaseNeedsTheTagOfItsVersion(t *testing.T) {
	r := newSmallRepository(t)

	r.wantRefusal("v0.8.0", "")
	r.wantRefusal("v0.8.0-rc1", "")
	r.wantRefusal("v0.9.0", "release.go has 0.8.0")
	r.wantRefusal("0.8.0", "begin the tag with v0.8.0")
}

func TestReleaseNeedsAdaptersThatRequireItsLibrary(t *testing.T) {
	r := newSmallRepository(t)

	for _, file := range []string{"README.md", "Makefile", "profiler/step_test.go", "profiler/franz/consume.go"} {
		r.commit(file, "changed")
	}
	r.wantRefusal("v0.8.0", "")

	r.commit("profiler/step.go", "changed")
	r.wantRefusal("v0.8.0", "without the last changes to profiler/step.go")

	r.require("0123456789ab")
	r.wantRefusal("v0.8.0", "not in this history")
}

func TestReleaseNeedsAdaptersThatRequireItsVersion(t *testing.T) {
	r := newSmallRepository(t)

	r.commit("internal/release/release.go", "const Version = \"0.9.0\"\n")
	r.wantRefusal("v0.9.0", "requires a core of version 0.8.0")

	r.require(command(t, r.dir, "git", "rev-parse", "--short=12", "HEAD"))
	r.wantRefusal("v0.9.0", "")
}

func TestReleaseNeedsItsChangesCommitted(t *testing.T) {
	r := newSmallRepository(t)

	write(t, filepath.Join(r.dir, "notes.txt"), "Git does not track this file.", 0o600)
	r.wantRefusal("v0.8.0", "")

	write(t, filepath.Join(r.dir, "new.go"), "package forgotten\n", 0o600)
	r.wantRefusal("v0.8.0", "new.go has changes that the tag would lack")

	write(t, filepath.Join(r.dir, "internal/release/release.go"), "const Version = \"0.9.0\"\n", 0o600)
	r.wantRefusal("v0.9.0", "release.go has changes that the tag would lack")
}
