package life

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// readme is the path of the program of docs/library.md, once it is built.
var readme string

func buildReadme(t *testing.T) {
	if readme == "" {
		dir := t.TempDir()
		page := must(os.ReadFile("../../docs/library.md"))
		source := regexp.MustCompile("```go\n(package main[^`]*ha\\.Join\\([^`]*)```").FindSubmatch(page)[1]
		check(os.WriteFile(dir+"/main.go", source, 0o600))
		readme = dir + "/shop"
		lab.Do(t, "../..", "go", "build", "-trimpath", "-o", readme, dir+"/main.go")
	}
}

// command returns the command that runs the instance of a host. Go programs get the settings as variables.
func (l *life) command(h *host, environ []string) *exec.Cmd {
	cmd := exec.Command(h.program, "run", etc+"bootstrap.properties")
	switch {
	case l.has("unit"):
		return exec.Command("systemctl", "start", "--wait", "interlok-ha")
	case l.has("readme"):
		cmd = exec.Command(readme, h.name, h.ip()+":8080")
		for _, peer := range l.from(h)[1:] {
			cmd.Args = append(cmd.Args, peer.ip())
		}
		cmd.Dir, cmd.Env = etc, environ
	case l.has("library"):
		cmd = exec.Command(self, libraryVerb)
		cmd.Env = environ
	case !h.witness:
		cmd.Args = append(cmd.Args, "--", l.serviceProgram(), serviceVerb)
		cmd.Env = []string{"LIFE_BUSY=" + unless(!l.has("busy"), "1")}
	}
	cmd.Env = append(cmd.Env, l.workflowsSetting())
	return cmd
}

// installUnits puts the service, its unit and the unit of the instance on a host that will boot systemd. The test is
// the init system's policy and the network's manager, so neither a restart nor networkd acts by itself.
func (h *host) installUnits(service, variable string) {
	const units = "/etc/systemd/system/"
	m := h.machine
	m.Write(unitService, string(must(os.ReadFile(service))))
	m.Write(units+"orders.service", "[Service]\nEnvironment="+variable+"\nExecStart="+unitService+" "+serviceVerb+"\n")
	m.Write(units+secondUnit, "[Service]\nExecStart=/bin/sleep infinity\n")
	h.installTimer(units)
	m.Write(units+"systemd-networkd.service", "")
	m.Write(units+"systemd-networkd-wait-online.service", "")
	m.Write(units+"interlok-ha.service", strings.NewReplacer(
		" -- /usr/local/bin/orders", "", "/usr/local/bin/orders", unitService, "/usr/local/bin/", "/usr/bin/",
		"User=orders", "User=daemon", "\nRestart=always", "",
	).Replace(string(must(os.ReadFile("../../docs/interlok-ha.service")))))
}

const unitService = "/usr/bin/orders"

// bootSystemd boots the host's machine, with the switch's card in place of its own.
func (h *host) bootSystemd(plug func()) {
	space := must(os.Open("/run/netns/" + filepath.Base(h.machine.Cgroup())))
	defer space.Close()
	h.inside(func() {
		check(unix.Setns(int(space.Fd()), unix.CLONE_NEWNET))
		_ = exec.Command("ip", "link", "del", "eth0").Run() // it is there only before the first boot
		// The namespace outlasts a power cut, but the rules in a real kernel do not.
		check(exec.Command("nft", "flush", "ruleset").Run())
		plug()
	})
	h.machine.Write("/etc/hostname", h.name)
	h.machine.Boot()
	h.run = fmt.Sprintf("/proc/%d/root/run", h.machine.Processes("init.scope")[0])
	check(os.Chmod(h.root()+unitService, 0o755))
	h.enableTimer()
}

// root returns the path of the files of a host on which systemd runs.
func (h *host) root() string { return filepath.Dir(h.run) }

// installProgram copies the program to a host with systemd, as a package does.
func (h *host) installProgram() {
	if h.machine != nil && h.installed != h.program {
		check(exec.Command("install", h.program, h.root()+"/usr/bin/interlok-ha").Run())
		h.installed = h.program
	}
}

// findInUnits returns the process id of a part on a host with systemd, or 0.
func (h *host) findInUnits(p part) int {
	for _, pid := range h.machine.Processes("") {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // processes end at any time
		switch text := string(line); {
		case p == service && strings.HasPrefix(text, unitService):
			return pid
		case p == instance && strings.HasPrefix(text, "/usr/bin/interlok-ha\x00run"):
			return pid
		case p == keeper && strings.HasPrefix(text, "/usr/bin/interlok-ha\x00run"):
			return child(pid)
		}
	}
	return 0
}
