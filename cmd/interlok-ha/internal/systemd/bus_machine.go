package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cgroupfs"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// oldestSystemd is the first version in which LoadCredential= reads from a socket. That is needed for the gate, the
// socket without which the units do not start.
const oldestSystemd = 247

// Machine has the facts that decide whether this machine can start and kill units safely.
type Machine struct {
	Cgroup  error  // Cgroup is the reason why no cgroup can be killed, or nil.
	Systemd string // Systemd is a version, such as "252.38-1".
	Polkit  string // Polkit is a version, such as "122" or "0.105". It is empty if polkit is not installed.
	SELinux bool   // SELinux is true if SELinux is enforcing.
}

// Machine examines this machine.
func (b *Bus) Machine(ctx context.Context) Machine {
	m := Machine{Cgroup: cgroupfs.Check(), Systemd: managerProperty[string](ctx, b, "Version")}
	if _, err := os.Stat(filepath.Join(cgroupfs.Folder("init.scope"), "cgroup.kill")); err != nil && m.Cgroup == nil {
		m.Cgroup = errors.New("this kernel has no cgroup.kill, which came with Linux 5.14")
	}

	if out, err := exec.CommandContext(ctx, "pkaction", "--version").Output(); err == nil {
		m.Polkit = strings.TrimSpace(strings.TrimPrefix(string(out), "pkaction version"))
	}

	enforce, _, _ := smallfile.Read("/sys/fs/selinux/enforce")
	m.SELinux = strings.HasPrefix(string(enforce), "1")
	return m
}

var firstNumber = regexp.MustCompile(`\d+`)

// Findings returns what keeps the given instance from running units on the machine.
func (m Machine) Findings(i *Instance) (list []Finding) {
	add := func(when, refusal bool, text, remedy string) {
		if when {
			list = append(list, Finding{Text: text, Remedy: remedy, Refusal: refusal})
		}
	}

	add(m.Cgroup != nil, true, fmt.Sprint("the units could not be killed: ", m.Cgroup),
		"boot Linux 5.14 or later with systemd.unified_cgroup_hierarchy=1, or run the service as COMMAND")

	systemd, _ := strconv.Atoi(firstNumber.FindString(m.Systemd))
	add(systemd < oldestSystemd, true, fmt.Sprintf("systemd %s is older than %d", m.Systemd, oldestSystemd),
		"run the service as COMMAND")

	// The version of polkit that follows 0.120 is 121.
	polkit, _ := strconv.Atoi(firstNumber.FindString(strings.TrimPrefix(m.Polkit, "0.")))
	add(i.UID != "0" && polkit < 106, true,
		"polkit 0.106 or later is not installed, and "+i.User+" could not start units without it",
		"install polkitd, or set User=root for "+i.Name)

	add(m.SELinux, false, "SELinux is enforcing, which is untested: it probably denies systemd the connection to "+
		"the instance, and then no unit starts", "look for denials with `ausearch -m avc` after the first start")
	return list
}

// CheckSettings returns a refusal for each disk that the settings do not protect against a second mount. It returns
// none if s is nil.
func (p *Plan) CheckSettings(s *config.Settings) (list []Finding) {
	if s == nil {
		return nil
	}

	canFence := len(s.Fence) > 0 && s.Election.Quorum != 0
	for _, m := range p.Mounts() {
		if m.Mount.Exclusive() && !canFence {
			list = append(list, Finding{
				Text: m.Name + " mounts a block device: nothing proves that a silent machine has unmounted it, " +
					"and a second mount would destroy the file system",
				Remedy:  "set failover.fence.command and failover.quorum first",
				Refusal: true,
			})
		}
	}
	return list
}
