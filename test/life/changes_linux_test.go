package life

import (
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// This file has the procedures of docs/services.md and docs/operating.md that change a running cluster.

const (
	firstUnit  = "orders.service"
	secondUnit = "worker.service"
)

// masterLast returns the hosts in the order in which the manual restarts them.
func (l *life) masterLast() []*host {
	hosts := l.from(l.target(0))
	return append(hosts[1:], hosts[0])
}

func (l *life) candidates() []*host {
	return slices.DeleteFunc(l.masterLast(), func(h *host) bool { return h.witness })
}

func (l *life) restart(h *host) {
	l.stop(h)
	l.start(h)
	l.person(h)
}

// addUnit adds a unit that has so far run on the given machine by itself.
func (l *life) addUnit(on *host) {
	if l.settings["workload.unit"] != firstUnit {
		l.removeUnit(on)
	}
	if !on.witness {
		on.shell("systemctl start " + secondUnit)
	}
	for _, h := range l.candidates() {
		l.order(h, "unit", "setup", secondUnit)
	}
	l.listUnits(firstUnit, secondUnit)
}

func (l *life) removeUnit(on *host) {
	if l.settings["workload.unit"] == firstUnit {
		l.addUnit(on)
	}
	l.listUnits(firstUnit)
	for _, h := range l.candidates() {
		l.order(h, "unit", "remove", secondUnit)
	}
}

// listUnits restarts the candidates with another list of units. The master has to stay until its own restart.
func (l *life) listUnits(units ...string) {
	l.settings["workload.unit"] = strings.Join(units, ";")
	master, order := l.master(), l.candidates()
	for i, h := range order {
		if i == len(order)-1 {
			l.pause(2 * l.lease) // a master that gives way does so after one lease
			l.checkMasterStays(master)
		}
		l.restart(h)
	}
	l.await("one", func() string {
		for _, h := range order {
			if h.runsSecondUnit() != (len(units) > 1 && h == l.master()) {
				return secondUnit + " is missing on the master, or runs where it should not: " + h.name
			}
		}
		return ""
	})
	l.awaitWhole()
}

func (h *host) runsSecondUnit() bool {
	return h.thread != nil && slices.ContainsFunc([]string{"system.slice/", "interlok_ha.slice/"}, func(s string) bool {
		return len(h.machine.Processes(s+secondUnit)) > 0
	})
}

func (l *life) checkMasterStays(master *host) {
	if now := l.master(); l.hits == 0 && now != nil && now != master {
		l.failUnless(l.starved(), "calm", "%s has taken the role of the master", now.name)
	}
}

// changeSetting edits the file on each machine, and restarts the instance when its status asks for that.
func (l *life) changeSetting(first *host) {
	const key = "workload.restart.delay"
	value := l.settings[key].(int) + 1
	l.settings[key] = value
	isDue := func(h *host) bool {
		return slices.ContainsFunc(h.status.Advice, func(a admin.Finding) bool {
			return a.Code == admin.AdviceRestartDue && strings.Contains(a.Text, key)
		})
	}
	for _, h := range l.masterLast() {
		l.await("back", func() string { return unless(h.status != nil, "%s does not answer", h.name) })
		h.set(key, value)
		l.await("honest", func() string { // a fault may have restarted the instance
			return unless(l.hits > 0 || h.status != nil && isDue(h), "%s does not report the edit", h.name)
		})
		if l.restart(h); isDue(h) {
			l.fail("honest", "%s asks for a restart after its restart", h.name)
		}
	}
	l.awaitLoaded(first, "failover."+key)
}

// awaitLoaded waits until the status of one host confirms that all have loaded the same value of a setting.
func (l *life) awaitLoaded(h *host, setting string) {
	l.await("honest", func() string {
		if h.status == nil {
			return h.name + " does not answer"
		}
		c := h.status.Comparison
		isLoaded := len(c.Compared) >= len(l.hosts) && !slices.Contains(c.Differing, setting)
		return unless(isLoaded || l.hits > 0, "%s does not confirm %s: %+v", h.name, setting, *c)
	})
}

// upgradeInMaintenance puts the cluster back to the latest release, and upgrades it during maintenance. The master has
// to take its role back, unless a fault interferes.
func (l *life) upgradeInMaintenance(first *host) {
	l.rollOut(*old, first)
	l.await("back", func() string { return unless(l.master() != nil, "there is no master: %s", l.problems()) })
	l.order(first, "maintenance", "on")
	l.pause(l.lease) // a failback may have begun
	l.planned = true
	isCalm, master := l.hits+len(l.waiting) == 0, l.master()
	for _, h := range l.masterLast() {
		l.stop(h)
		h.nextProgram = l.program
		if l.start(h); isCalm {
			l.person(h)
		} else {
			l.pause(3 * l.lease)
		}
	}
	l.checkMasterStays(master)
	l.endMaintenance(first)
}
