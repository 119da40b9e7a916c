package install

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestPackages builds the packages in one clone and a release in another, compares them, and uses packages
// and image as the manual says.
func TestPackages(t *testing.T) {
	system.Test(t)
	clone, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	startDocker(t)
	var clones [2]string
	for i := range clones {
		clones[i] = filepath.Join(t.TempDir(), strings.Repeat("deeper/", i))
		command(t, "", "git", "clone", "-q", clone, clones[i])
	}
	command(t, clones[0], "make", "package")
	command(t, clones[1], "make", "release", "ARCHES="+runtime.GOARCH)
	built := filepath.Join(clones[0], "dist")
	first := command(t, built, "sh", "-c", "sha256sum -- *")
	second := command(t, clones[1], "cat", "release/SHA256SUMS")
	if first != second || strings.Count(first, "\n") != 2 {
		t.Errorf("built twice:\n%s\n%s", first, second)
	}

	t.Run("machines", func(t *testing.T) { onMachines(t, built) })
	t.Run("containers", func(t *testing.T) { inContainers(t, clones[1]) })
	root := t.TempDir()
	command(t, built, "sh", "-c", "dpkg-deb -x *.deb "+root)
	program := filepath.Join(root, "usr/bin/interlok-ha")
	want := "interlok-ha 0.5.0 (" + command(t, clone, "git", "rev-parse", "--short=12", "HEAD") + ") "
	if got := command(t, "", program, "version"); !strings.HasPrefix(got, want) {
		t.Errorf("%q, want %q…", got, want)
	}
	inRpm := command(t, built, "sh", "-c", "rpm -K --nosignature *.rpm >&2 && rpm -qlp *.rpm")
	for _, file := range []string{
		"/usr/bin/interlok-ha", "/usr/share/man/man1/interlok-ha-run.1.gz", "/usr/share/bash-completion/completions/interlok-ha",
		"/usr/lib/systemd/system/interlok-ha.service", "/usr/lib/systemd/system/interlok-ha@.service", "/etc/interlok-ha/bootstrap.properties", "/etc/default/interlok-ha",
		"/usr/share/java/interlok-ha-profiler.jar",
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
	} {
		if !strings.Contains(template, "\n"+line+"\n") {
			t.Errorf("the template lacks %s:\n%s", line, template)
		}
	}
	example(t, filepath.Dir(program))
}
