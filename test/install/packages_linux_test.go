package install

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/manual"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// cloneTo clones the repository into a folder that lies that much deeper than a temporary one.
func cloneTo(t *testing.T, depth int) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), strings.Repeat("deeper/", depth))
	command(t, "", "git", "clone", "-q", manual.Root(t), dir)
	return dir
}

// TestPackages builds a release, and uses its packages and its image as the manual says. With -full, it also builds
// the packages in another clone, and compares them.
func TestPackages(t *testing.T) {
	system.Test(t)
	startDocker(t)
	clone := cloneTo(t, 1)
	command(t, clone, "make", "release", "ARCHES="+runtime.GOARCH)
	built := filepath.Join(clone, "release")
	sums := command(t, built, "cat", "SHA256SUMS")
	if got := command(t, built, "sha256sum", "--check", "SHA256SUMS"); strings.Count(got, ": OK") != 4 {
		t.Errorf("want a deb, an rpm, a tar.gz and the npm tarball:\n%s", got)
	}
	if lab.Full() {
		other := cloneTo(t, 0)
		command(t, other, "make", "package")
		if again := command(t, filepath.Join(other, "dist"), "sh", "-c", "sha256sum -- *"); again != sums {
			t.Errorf("built twice:\n%s\n%s", sums, again)
		}
	}

	t.Run("machines", func(t *testing.T) { onMachines(t, built) })
	t.Run("containers", func(t *testing.T) { inContainers(t, clone) })
	root := t.TempDir()
	command(t, built, "sh", "-c", "dpkg-deb -x *.deb "+root)
	program := filepath.Join(root, "usr/bin/interlok-ha")
	want := "interlok-ha 0.16.0 (" + command(t, clone, "git", "rev-parse", "--short=12", "HEAD") + ") "
	if got := command(t, "", program, "version"); !strings.HasPrefix(got, want) {
		t.Errorf("%q, want %q…", got, want)
	}
	checkLicences(t, program, read(t, filepath.Join(root, "usr/share/doc/interlok-ha/THIRD_PARTY_LICENSES")))
	checkLicences(t, program, fileOfImage(t, "/THIRD_PARTY_LICENSES"))
	inRpm := command(t, built, "sh", "-c", "rpm -K --nosignature *.rpm >&2 && rpm -qlp *.rpm")
	for _, file := range []string{
		"/usr/bin/interlok-ha", "/usr/share/man/man1/interlok-ha-run.1.gz", "/usr/share/bash-completion/completions/interlok-ha",
		"/usr/lib/systemd/system/interlok-ha.service", "/usr/lib/systemd/system/interlok-ha@.service", "/etc/interlok-ha/bootstrap.properties", "/etc/default/interlok-ha",
		"/usr/share/java/interlok-ha-profiler.jar", "/usr/share/doc/interlok-ha/THIRD_PARTY_LICENSES",
	} {
		if _, err := os.Stat(filepath.Join(root, file)); err != nil {
			t.Error("deb:", err)
		}
		if !strings.Contains(inRpm+"\n", file+"\n") {
			t.Errorf("the rpm has no %s", file)
		}
	}
	if unit := read(t, filepath.Join(root, "usr/lib/systemd/system/interlok-ha.service")); !strings.Contains(unit, "\nExecStart=/usr/bin/interlok-ha run /etc/interlok-ha/bootstrap.properties $ARGS\n") ||
		!strings.Contains(unit, "\nUser=interlok-ha\n") || strings.Contains(unit, "/usr/local") {
		t.Errorf("the unit is not that of a package:\n%s", unit)
	}
	template := read(t, filepath.Join(root, "usr/lib/systemd/system/interlok-ha@.service"))
	for _, line := range []string{
		"ExecStart=/usr/bin/interlok-ha run /etc/interlok-ha/%i/bootstrap.properties $ARGS", "EnvironmentFile=-/etc/default/interlok-ha-%i",
		"StateDirectory=interlok-ha/%i", "RuntimeDirectory=interlok-ha/%i", "User=interlok-ha",
		`ExecReload=/bin/sh -c '"$$@" >/dev/null' sh ` +
			"/usr/bin/interlok-ha config show /etc/interlok-ha/%i/bootstrap.properties $ARGS",
	} {
		if !strings.Contains(template, "\n"+line+"\n") {
			t.Errorf("the template lacks %s:\n%s", line, template)
		}
	}
	example(t, filepath.Dir(program))
}
