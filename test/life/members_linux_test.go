package life

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

// foundingLeases is how long new instances are watched for founding a cluster. It is twice failover.alone.wait.
const foundingLeases = 6

type member struct {
	Name, Address string
	Vote          bool
}

func (l *life) anyHost() *host { return l.hosts[l.rng.IntN(len(l.hosts))] }

// members returns what members ls shows on a host.
func (l *life) members(h *host) (list []member, ok bool) {
	var shown struct{ Members []member }
	text, ok := l.call(h, exec.Command(h.program, "members", "ls", "-o", "json"))
	if ok {
		check(json.Unmarshal([]byte(text), &shown))
	}
	return shown.Members, ok
}

// dismiss runs members rm for the machines that are gone, each on any instance.
func (l *life) dismiss() {
	for _, name := range l.gone {
		if !l.has("init") || slices.ContainsFunc(l.hosts, func(h *host) bool { return h.name == name }) {
			continue
		}
		l.move("remove the member %s", name)
		l.await("back", func() string {
			h := l.anyHost()
			if l.run(h, "members", "rm", name) {
				return ""
			}
			list, ok := l.members(h) // a call that a fault has interrupted may have had its effect
			listed := slices.ContainsFunc(list, func(m member) bool { return m.Name == name })
			return unless(ok && !listed && l.hits > 0 && h == l.master(), "members rm %s fails on %s", name, h.name)
		})
	}
	l.gone = nil
}

// judgeMembers checks that an instance lists exactly the machines of the cluster, with their addresses.
func (l *life) judgeMembers() {
	on := l.anyHost()
	l.await("honest", func() string {
		var got, want []string
		list, _ := l.members(on)
		for _, m := range list {
			ip, _, _ := strings.Cut(m.Address, ":")
			got = append(got, m.Name+"@"+ip)
		}
		for _, h := range l.hosts {
			want = append(want, h.name+"@"+h.ip())
		}
		slices.Sort(got)
		slices.Sort(want)
		return unless(slices.Equal(got, want), "members ls on %s shows %v, and not %v", on.name, got, want)
	})
}

// watchFounding lets new instances run for as long as they would need to found a cluster.
func (l *life) watchFounding(added []*host) {
	for _, h := range added {
		l.await("back", func() string { return unless(h.status != nil, "%s does not answer", h.name) })
	}
	l.pause(foundingLeases * l.lease)
	for _, r := range l.runs {
		if slices.Contains(added, r.host) {
			l.fail("kept", "%s has started the service on an empty cache", r.host.name)
		}
	}
}

// joinBehindFirewall adds as many machines as make a majority. They reach only each other, until the firewall of the
// others is opened for them. Afterwards they are removed again.
func (l *life) joinBehindFirewall(*host) {
	var added []*host
	var rules []*rule
	for range l.quorum {
		next := l.newHost()
		added = append(added, next)
		for _, h := range l.hosts {
			rules = append(rules, &rule{from: h.port, to: next.port, loss: 100})
			rules = append(rules, &rule{from: next.port, to: h.port, loss: 100})
		}
	}
	open := l.network.add(rules...)
	dropMulticast := l.forwardMulticast() // by which the new machines find each other
	for _, h := range added {
		l.install(h, len(l.hosts))
	}
	l.watchFounding(added)
	l.move("open the firewall")
	dropMulticast()
	open()
	l.awaitWhole()
	for _, h := range added {
		l.retire(h)
		l.awaitWhole()
	}
}

// forwardMulticast lets the switch forward multicast until the returned function is called.
func (l *life) forwardMulticast() func() {
	l.restoreMulticast()
	return l.dropMulticast
}

func (l *life) dropMulticast() { l.restoreMulticast = l.network.add(&rule{multicast: true, loss: 100}) }

// switchOff cuts the power of hosts, which stay off until the operator starts them.
func (l *life) switchOff(hosts ...*host) {
	l.planned, l.disturbed = true, true
	for _, h := range hosts {
		l.note("switch off %s", h.name)
		h.wanted, h.shaky = false, true
		l.reboot(h)
	}
}

// reinstallTwo installs two of three machines anew while the third is off. The third was master and went last, so it
// has all commits. The two join with the token that the operator has kept, which may be the very first.
func (l *life) reinstallTwo(*host) {
	if l.tokenFor != l.tokenFacts() {
		l.printToken()
	}
	all := l.from(l.target(0))
	l.switchOff(all[1:]...)
	l.pause(l.lease)
	l.switchOff(all[0])
	var added []*host
	for _, h := range all[1:] {
		next := l.newHost()
		next.name, next.addr, next.witness = h.name, h.addr, h.witness
		l.hosts[slices.Index(l.hosts, h)], added = next, append(added, next)
		l.start(next)
	}
	l.watchFounding(added)
	l.start(all[0])
	l.unproved = true
	if all[1].renamed || all[2].renamed { // an empty directory gets a vote back only under the member's first name
		l.forceAsAdvised(all[0])
	}
}

// forceAsAdvised waits for a master. If none comes, and the status of the host advises it, it forces that host.
func (l *life) forceAsAdvised(h *host) {
	advises := func(p admin.Finding) bool { return strings.Contains(findings.Whole(p), "promote --force") }
	since := fairNow()
	l.await("back", func() string {
		if len(l.active) > 0 || h.status == nil || !slices.ContainsFunc(h.status.Problems, advises) {
			since = fairNow()
		}
		if l.master() == nil && fairNow()-since > foundingLeases*l.lease {
			l.run(h, "promote", "--force", "--yes")
		}
		return unless(l.master() != nil, "there is no master: %s", l.problems())
	})
}

// renameAtBoot gives all machines but one their full host names after a power cut, as DHCP does.
func (l *life) renameAtBoot(unchanged *host) {
	l.switchOff(l.hosts...)
	for _, h := range l.from(unchanged)[1:] {
		l.rename(h)
		h.name = fmt.Sprint(h.name, ".example.net")
	}
	for _, h := range l.hosts {
		l.start(h)
	}
	l.planned = false
}

// replaceInTurn replaces all machines but one, as they die. After a power cut the new ones have to find each other,
// because the oldest stays off.
func (l *life) replaceInTurn(eldest *host) {
	for _, h := range l.from(eldest)[1:] {
		replaceDead(false)(l, h)
		l.awaitWhole()
	}
	l.switchOff(l.hosts...)
	since := boottime.Now()
	for _, h := range l.from(eldest)[1:] {
		l.start(h)
	}
	l.await("back", func() string {
		return unless(l.lastPut > since, "the service does not work, though a majority runs: %s", l.problems())
	})
	l.start(eldest)
}

// returnRemoved replaces a dead machine, which somebody switches on later. It gets neither a vote nor the service.
func (l *life) returnRemoved(h *host) {
	replaceDead(false)(l, h)
	l.awaitWhole()
	l.reboot(h)
	l.move("%s returns", h.name)
	l.launch(h)
	defer h.powerOff()
	votes := func(v admin.Voter) bool { return v.Name == h.name }
	for end := fairNow() + foundingLeases*l.lease; fairNow() < end; l.tick() {
		if m := l.master(); m != nil && slices.ContainsFunc(m.status.Votes.Voters.Items(), votes) {
			l.fail("calm", "%s was removed, and has a vote again", h.name)
		}
		if slices.ContainsFunc(l.working(), func(r run) bool { return r.host == h }) {
			l.fail("calm", "%s was removed, and runs the service", h.name)
		}
	}
}
