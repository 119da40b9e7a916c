package life

import (
	"os"
	"os/exec"
	"slices"
)

// leaveAndReplace lets a machine of three leave, which may be the master, and then lets a new one join. Nobody runs
// members rm.
func (l *life) leaveAndReplace(h *host) {
	next := l.newHost()
	next.witness = h.witness
	l.person(l.install(next, l.leave(h, "interlok-ha leave --purge --yes")))
}

// leave types a command by which a host leaves and purges, and returns the place that the host had. The command is
// repeated only after a fault.
func (l *life) leave(h *host, command string) (place int) {
	l.move("%s leaves", h.name)
	if h.wanted, h.shaky = false, true; h == l.master() {
		l.allowed++
	}
	l.await("back", func() string {
		l.switchOn(h)
		h.wanted = false
		_, ok := l.finish(h, exec.Command("sh", "-ec", command))
		if h.wanted = !ok; !ok && l.hits == 0 {
			l.failUnless(l.starved(), "back", "%s fails on %s", command, h.name)
		}
		return unless(ok, "%s cannot leave: %s", h.name, l.problems())
	})
	for _, path := range []string{h.file("key"), h.file(settingsFile), h.root() + "/var/lib/interlok-ha/shop"} {
		if _, err := os.Lstat(path); err == nil {
			l.fail("gone", "%s has left, and still has %s", h.name, path)
		}
	}
	place = l.remove(h)
	l.gone = slices.DeleteFunc(l.gone, func(name string) bool { return name == h.name })
	return place
}
