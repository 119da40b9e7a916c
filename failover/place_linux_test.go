package failover

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// TestContainerVolume runs again in namespaces of its own, where it makes the file system of a container. The root
// and the volume are bind mounts of one file system, so their devices do not differ.
func TestContainerVolume(t *testing.T) {
	const variable = "TEST_CONTAINER_ROOT"
	root := os.Getenv(variable)
	if root == "" {
		cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^TestContainerVolume$")
		cmd.Env = append(os.Environ(), variable+"="+t.TempDir(), "INVOCATION_ID=")
		cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWUTS | unix.CLONE_NEWNS}
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState == nil {
			t.Skipf("cannot make namespaces: %v", err)
		}
		if err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{"proc", "state/a", "var"} {
		must(os.MkdirAll(filepath.Join(root, dir), 0o700))
	}
	for _, mount := range [][2]string{{root, root}, {root + "/state", root + "/state"}, {"/proc", root + "/proc"}} {
		must(unix.Mount(mount[0], mount[1], "", unix.MS_BIND|unix.MS_REC, ""))
	}
	outside, err := os.Open("/")
	must(err)
	must(unix.Chroot(root))
	t.Cleanup(func() { // a test binary writes its coverage when it exits
		must(outside.Chdir())
		must(unix.Chroot("."))
	})

	for dir, want := range map[string]bool{"/state": true, "/state/a": true, "/var": false, "/state/none": false} {
		if got := isContainerVolume(dir); got != want {
			t.Errorf("%s is a volume: %v, want %v", dir, got, want)
		}
	}
	var uts unix.Stat_t
	must(unix.Stat("/proc/self/ns/uts", &uts))
	if isVolumeApartFrom(uts.Ino, "/state") {
		t.Error("a partition of a machine counts as the volume of a container")
	}
	t.Setenv("INVOCATION_ID", "0123")
	if isContainerVolume("/state") {
		t.Error("the sandbox of a systemd service counts as a container")
	}
}
