package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// startDocker starts a daemon of its own for the test, in namespaces of its own, and points DOCKER_HOST at it.
func startDocker(t *testing.T) {
	t.Helper()
	for _, tool := range []string{"dockerd", "docker-compose"} {
		if _, err := exec.LookPath(tool); err != nil || !lab.IsRoot() {
			t.Skipf("this needs root and %s (Debian: docker.io, docker-compose)", tool)
		}
	}
	dir, err := os.MkdirTemp("", "ilha-docker") // short, since a socket's path has little room
	if err != nil {
		t.Fatal(err)
	}
	cgroup := filepath.Base(dir)
	t.Cleanup(func() {
		_ = os.RemoveAll(dir)
		below, _ := filepath.Glob("/sys/fs/cgroup/*/" + cgroup)
		for _, folder := range append(below, "/sys/fs/cgroup/"+cgroup) {
			_ = os.Remove(folder)
		}
	})
	write(t, filepath.Join(dir, "daemon.json"), "{}", 0o600)
	const script = `mount -t tmpfs run /run; [ ! -d /etc/docker ] || mount -t tmpfs etc /etc/docker; ip link set lo up
		exec dockerd --config-file $0/daemon.json -H unix://$0/sock --data-root $0/data --exec-root /run/docker \
			--pidfile $0/pid --cgroup-parent $1 --storage-driver vfs --iptables=false --ip6tables=false`
	daemon := exec.Command("unshare", "--net", "--mount", "sh", "-ec", script, dir, cgroup)
	daemon.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	startLogged(t, daemon, filepath.Join(dir, "dockerd.log"))
	t.Setenv("DOCKER_HOST", "unix://"+dir+"/sock")
	lab.Wait(t, "dockerd answers", 2*time.Minute, func() bool { return exec.Command("docker", "info").Run() == nil })
}

// inContainers runs packaging/compose.yml of a clone as its first lines say, with one instance as root and one
// as an arbitrary user. The containers are made anew, and go on with their entries and their epoch.
func inContainers(t *testing.T, clone string) {
	t.Helper()
	dir := filepath.Join(clone, "packaging")
	key := command(t, dir, "docker", "run", "--rm", "interlok-ha", "keygen")
	write(t, filepath.Join(dir, ".env"), "KEY="+key, 0o600)
	write(t, filepath.Join(dir, "users.yml"), `services: {a: {user: "0"}, b: {user: "12345"}}`, 0o600)
	compose := func(args ...string) string {
		return command(t, dir, append([]string{"docker-compose", "-f", "compose.yml", "-f", "users.yml"}, args...)...)
	}
	var ids []string
	// onAny reports whether a subcommand succeeds in one of the containers, and returns its output.
	onAny := func(args ...string) (string, bool) {
		for _, id := range ids {
			out, err := exec.Command("docker", append([]string{"exec", id, "/interlok-ha"}, args...)...).Output()
			if err == nil {
				return string(out), true
			}
		}
		return "", false
	}
	up := func() (epoch int) {
		compose("up", "-d")
		ids = strings.Fields(compose("ps", "-q"))
		lab.Wait(t, "a master, and no problem", 2*time.Minute, func() bool {
			out, _ := onAny("status", "--exit-code")
			_, rest, _ := strings.Cut(out, " epoch ")
			_, err := fmt.Sscan(strings.ReplaceAll(rest, ",", " "), &epoch)
			return err == nil
		})
		return epoch
	}
	defer func() {
		if t.Failed() {
			t.Log(compose("logs"))
		}
		compose("down", "-t", "0")
	}()
	succeeds := func(args ...string) {
		t.Helper()
		lab.Wait(t, strings.Join(args, " "), time.Minute, func() bool { _, ok := onAny(args...); return ok })
	}
	first := up()
	succeeds("doctor")
	succeeds("cache", "put", "order-17", "begun")
	compose("down", "-t", "0")
	if second := up(); second <= first {
		t.Errorf("epoch %d follows epoch %d", second, first)
	}
	succeeds("cache", "get", "order-17")
	for _, id := range ids {
		const state = `ls "$(docker inspect -f '{{range .Mounts}}{{.Source}}{{end}}' $0)"/interlok-ha/orders/?/state.0`
		command(t, dir, "sh", "-c", state, id)
	}
}
