package life

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

// procedure is something that the manual tells an operator to do.
type procedure struct {
	do       func(l *life, h *host)
	needs    string // a word of the set-up
	excludes string // words of the set-up
}

func (p procedure) fits(s plan) bool {
	return (p.needs == "" || s.has(p.needs)) && !s.hasAny(p.excludes)
}

// A script waits between two machines only for status --exit-code, and an orchestrator only for /readyz. A person reads
// the status, because some changes raise a problem until they are complete. With a list of peers that init has not
// written, the machines stay. A host with systemd boots slowly, and its disk cannot be copied.
// The copy of a container's volume is the same member.
var procedures = map[string]procedure{
	"switchover":         {do: (*life).switchover},
	"drain":              {do: (*life).drain},
	"restart":            {do: rolling((*life).script, func(*life, *host) {})},
	"restart-readyz":     {do: rolling((*life).orchestrator, func(*life, *host) {})},
	"reboot":             {do: rolling((*life).script, (*life).reboot)},
	"rename":             {do: rolling((*life).person, (*life).rename), excludes: "readme"},
	"containers":         {do: rolling((*life).orchestrator, (*life).recreate), excludes: "readme unit"},
	"containers-booted":  {do: allAtOnce((*life).recreateAfterBoot), excludes: "readme unit"},
	"stop-all":           {do: (*life).stopTogether},
	"restart-empty":      {do: (*life).restartEmpty, needs: "init", excludes: "unit"},
	"upgrade":            {do: (*life).upgrade, excludes: "library"},
	"upgrade-in-place":   {do: (*life).upgradeInMaintenance, excludes: "library"},
	"change-setting":     {do: (*life).changeSetting, excludes: "library"},
	"add-unit":           {do: (*life).addUnit, needs: "unit", excludes: "guide"},
	"remove-unit":        {do: (*life).removeUnit, needs: "unit", excludes: "guide"},
	"rekey":              {do: (*life).rekey, excludes: "library"},
	"change-quorum":      {do: (*life).changeQuorum, needs: "three", excludes: "peers unit"},
	"maintenance":        {do: (*life).maintain},
	"maintenance-sick":   {do: (*life).maintainSick, needs: "health"},
	"replace":            {do: (*life).startFirst, excludes: "peers"},
	"replace-all":        {do: replaceAll((*life).person), excludes: "peers unit"},
	"replace-all-readyz": {do: replaceAll((*life).orchestrator), excludes: "peers unit"},
	"replace-at-once":    {do: (*life).replaceAtOnce, excludes: "peers unit"},
	"replace-stop-first": {do: (*life).stopFirst, excludes: "peers"},
	"replace-dead":       {do: replaceDead(false), excludes: "peers"},
	"replace-same-name":  {do: replaceDead(true)},
	"clone":              {do: (*life).clone, excludes: "peers unit container"},
	"clone-same-name":    {do: (*life).cloneWithName, excludes: "peers unit container"},
	"snapshot":           {do: (*life).revert, excludes: "unit"},
	"restore":            {do: (*life).restore, excludes: "readme unit"},
	"soak":               {do: (*life).soak, needs: "busy"},
	"repair":             {do: (*life).repair, needs: "evicts"},
	"lose-quorum":        {do: (*life).loseQuorum, needs: "three", excludes: "peers"},
	"join-firewalled":    {do: (*life).joinBehindFirewall, needs: "init"},
	"reinstall-two":      {do: (*life).reinstallTwo, needs: "init", excludes: "database spare five"},
	"rename-at-boot":     {do: (*life).renameAtBoot, needs: "init"},
	"replace-in-turn":    {do: (*life).replaceInTurn, needs: "init", excludes: "database spare five"},
	"removed-returns":    {do: (*life).returnRemoved, needs: "init"},
	"guide-add":          guide("Add", 4, 2),
	"guide-remove":       guide("Remove", 3, 2),
	"guide-leave":        guide("Leave", 3, 2),
	"leave":              {do: (*life).leaveAndReplace, needs: "guide"},
	"guide-replace":      guide("Replace", 3, 2),
	"guide-grow":         guide("Grow", 5, 3),
}

// move is called before each move of the operator. A fault of the step may begin there.
func (l *life) move(format string, args ...any) {
	if len(l.waiting) > 0 && l.rng.IntN(3) == 0 {
		l.beginFault()
	}
	l.note(format, args...)
}

// stop stops an instance gracefully.
func (l *life) stop(h *host) {
	l.move("stop %s", h.name)
	since := boottime.Now() - l.lease/4
	h.wanted, h.shaky = false, true
	signaled := h.signal(syscall.SIGTERM)
	l.await("back", func() string {
		signaled = signaled || h.signal(syscall.SIGTERM) // systemd may still have been starting the process
		return unless(h.instance == nil, "%s has not stopped", h.name)
	})
	// The master may have stopped the service for a failback to this host, so that it must start again elsewhere.
	if l.preferred(h) || slices.ContainsFunc(l.runs, func(r run) bool { return r.host == h && r.to > since }) {
		l.allowed++
	}
}

func (l *life) start(h *host) {
	l.move("start %s", h.name)
	h.wanted = true
}

// order runs a subcommand. The operator repeats it while it is refused, as it may be during a fault.
func (l *life) order(h *host, args ...string) {
	l.move("order %v on %s", args, h.name)
	l.await("back", func() string { return unless(l.run(h, args...), "%v fails on %s", args, h.name) })
}

// person waits until the instance follows a master, has its copy, and is a voter unless all seats are taken.
func (l *life) person(h *host) {
	l.await("back", func() string {
		s := h.status
		if s == nil || s.Master == nil || s.Cache.CopyingPercent != nil {
			return fmt.Sprintf("%s does not take part: %s", h.name, l.problems())
		}
		waits := slices.ContainsFunc(s.Problems, is(admin.ProblemCommit)) ||
			slices.ContainsFunc(s.Instance.Unready.Items(), is("copying")) ||
			slices.ContainsFunc(s.Instance.Unready.Items(), is("joining"))
		seated := s.Votes == nil || s.Votes.Heard >= min(2*s.Votes.Needed-1, len(l.hosts))
		return unless(!waits && seated, "%s has no copy or no vote: %s", h.name, l.problems())
	})
}

// script waits until status --exit-code succeeds, and goes on at once.
func (l *life) script(h *host) {
	l.await("back", func() string {
		l.tidyUp()
		if h.flaps { // the problem flapping outlasts its step, and the command fails for as long
			l.person(h)
			return ""
		}
		return unless(l.run(h, "status", "--exit-code"), "status --exit-code fails on %s: %s", h.name, l.problems())
	})
}

// restartEmpty restarts a slave without its state. The master loses its power as soon as a script finds all in order,
// and another machine has to take over.
func (l *life) restartEmpty(*host) {
	later := l.waiting // a further fault beside a lost disk and a dead master may cost the majority
	l.waiting = nil
	slave := l.target(1)
	l.erase(slave)
	for _, h := range l.from(slave) {
		l.script(h)
	}
	master := l.target(0)
	l.allowed++
	heal := l.cutPower(master)
	l.await("back", func() string {
		return unless(l.master() != nil, "all were in order, and nobody replaces %s: %s", master.name, l.problems())
	})
	heal()
	l.waiting = later
}

// stopTogether stops all instances at once, and starts them again. The service takes longer than a lease to stop.
func (l *life) stopTogether(first *host) {
	l.move("stop all")
	l.planned = true
	l.allowed += 2 // a successor may start the service before its own signal arrives
	began, master := boottime.Now(), l.target(0)
	logged := len(must(os.ReadFile(master.log.Name())))
	thaw := faults["freeze-service"].begin(l, master)
	for _, h := range l.from(first) {
		h.wanted, h.shaky = false, true
		h.signal(syscall.SIGTERM)
	}
	if l.pause(3 * l.lease / 2); thaw != nil {
		thaw()
	}
	l.await("back", func() string {
		running := slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return h.instance == nil })
		for _, h := range running {
			if !h.answered { // systemd may still have been starting the process
				h.signal(syscall.SIGTERM)
			}
		}
		return unless(len(running) == 0, "not all have stopped: %s", l.problems())
	})
	if log := string(must(os.ReadFile(master.log.Name()))[logged:]); l.hits == 0 && strings.Contains(log, lostLease) {
		l.failUnless(l.stalledSince(began), "calm", "%s lost its lease while its service stopped", master.name)
	}
	for _, h := range l.from(first) {
		l.reboot(h)
		l.start(h)
	}
}

// lostLease is in the log of a master whose service was ended at once. Nobody is left to ask after a stop of all.
const lostLease = "the lease ran out"

// orchestrator waits until /readyz answers with 200. A witness is never ready, so a person looks after it.
func (l *life) orchestrator(h *host) {
	if h.witness {
		l.person(h)
		return
	}
	l.await("back", func() string {
		_, ready := l.get(h, "/readyz")
		return unless(ready, "%s is not ready: %s", h.name, l.problems())
	})
}

// get requests a path from the API of an instance, and reports whether the answer is 200.
func (l *life) get(h *host, path string) (body string, ok bool) {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", h.socket()) }
	client := http.Client{Timeout: l.lease, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	answer, err := client.Get("http://instance" + path)
	if err != nil {
		return "", false
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return string(text), err == nil && answer.StatusCode == http.StatusOK
}

// from returns the hosts, beginning with the given one.
func (l *life) from(h *host) []*host {
	i := slices.Index(l.hosts, h)
	return slices.Concat(l.hosts[i:], l.hosts[:i])
}

// rolling restarts one instance at a time, and changes each while it is down.
func rolling(wait, change func(*life, *host)) func(*life, *host) {
	return func(l *life, first *host) {
		for _, h := range l.from(first) {
			l.stop(h)
			change(l, h)
			l.start(h)
			wait(l, h)
		}
	}
}

// allAtOnce stops all instances during maintenance, the master first, changes them, and starts them again.
func allAtOnce(change func(*life, *host)) func(*life, *host) {
	return func(l *life, first *host) {
		l.planned = true
		l.order(first, "maintenance", "on")
		for _, h := range l.from(l.target(0)) {
			l.stop(h)
			change(l, h)
		}
		for _, h := range l.from(first) {
			l.start(h)
		}
		l.endMaintenance(first)
	}
}

// endMaintenance waits until the instances see each other and the faults are over, because the order must reach all.
func (l *life) endMaintenance(on *host) {
	l.await("back", func() string {
		ok := len(l.active) == 0 && on.status != nil && len(on.status.Peers) >= len(l.hosts)-1
		return unless(ok, "%s does not see all peers", on.name)
	})
	l.order(on, "maintenance", "off")
	l.planned = false
}

func (l *life) reboot(h *host) {
	h.powerOff()
	h.bootID = newBootID()
}

// rename gives the host a new host name, which is the name of its instance too.
func (l *life) rename(h *host) {
	l.retired = append(l.retired, h.name)
	h.name, h.renamed = fmt.Sprintf("h%d-%d", h.port, len(l.retired)), true
	h.shell("hostname %s", h.name)
}

// recreate makes a container anew: it has another host name, and the same volume and boot id.
func (l *life) recreate(h *host) {
	h.powerOff()
	l.rename(h)
}

func (l *life) recreateAfterBoot(h *host) {
	l.reboot(h)
	l.rename(h)
}

func (l *life) switchover(on *host) {
	l.allowed++
	l.order(on, "switchover", "--no-wait")
}

func (l *life) drain(h *host) {
	if h.witness {
		return
	}
	if h == l.master() {
		l.allowed++
	}
	l.order(h, "drain")
	l.stop(h)
	l.start(h)
	l.person(h)
	l.pause(l.lease)
	if h == l.master() && l.hits == 0 {
		l.fail("calm", "%s is master, though it is drained", h.name)
	}
	l.order(h, "resume")
}

// maintain restarts a slave and hands over during maintenance. A master that fails meanwhile is not replaced.
func (l *life) maintain(h *host) {
	l.planned = len(l.waiting) > 0
	l.order(h, "maintenance", "on")
	slave := l.target(1)
	l.stop(slave)
	l.start(slave)
	if !l.planned {
		l.person(slave)
		l.switchover(h)
	}
	l.pause(4 * l.lease)
	l.endMaintenance(h)
}

// maintainSick lets the master's health check fail during maintenance, as when its service is being worked on.
func (l *life) maintainSick(h *host) {
	l.planned = len(l.waiting) > 0
	l.order(h, "maintenance", "on")
	heal := l.sicken(l.target(0))
	l.pause(4 * l.lease)
	heal()
	l.pause(l.lease)
	l.endMaintenance(h)
}

// rekey changes the key in three rounds, without a restart. The operator checks one instance after each round.
func (l *life) rekey(first *host) {
	before, after := l.keys, newKey()
	l.rekeyed++
	for _, l.keys = range []string{before + after, after + before, after} {
		for _, h := range l.from(first) {
			l.move("reload the keys of %s", h.name)
			l.await("back", func() string { return unless(h.status != nil, "%s does not answer", h.name) })
			h.keys = l.keys
			h.write("key", h.keys)
			h.signal(syscall.SIGHUP)
		}
		l.awaitWhole()
		l.awaitLoaded(first, "failover.key")
	}
}

// changeQuorum grows a cluster of three to five with a quorum of three, and shrinks it again.
func (l *life) changeQuorum(first *host) {
	restart := rolling((*life).person, func(*life, *host) {})
	added := []*host{l.newHost(), l.newHost()}
	for _, h := range added {
		l.person(l.install(h, len(l.hosts)))
	}
	for _, l.quorum = range []int{3, 2} {
		restart(l, first)
		l.awaitWhole()
	}
	for _, h := range added {
		l.retire(h)
		l.awaitWhole()
	}
}

// install starts a new machine in the place of one that was removed.
func (l *life) install(h *host, place int) *host {
	if l.has("init") && !h.joined {
		l.printToken()
	}
	l.hosts = slices.Insert(l.hosts, place, h)
	l.start(h)
	return h
}

// retire stops an instance for good. If it has the only copy of some entries, the operator first brings it back, as the
// status advises.
func (l *life) retire(h *host) int {
	l.stop(h)
	if l.hasOnlyCopy(h) {
		l.start(h)
		for _, each := range l.hosts {
			l.person(each)
		}
		l.stop(h)
	}
	return l.remove(h)
}

// hasOnlyCopy reports whether the others refuse to succeed a stopped master that has continued alone. That is right
// only beside a witness database, and after a fault.
func (l *life) hasOnlyCopy(stopped *host) bool {
	if l.database == nil || l.hits == 0 {
		return false
	}

	namesIt := func(p admin.Finding) bool { return strings.Contains(p.Text, stopped.name+" went on alone") }
	refuses := func(h *host) bool { return h.status != nil && slices.ContainsFunc(h.status.Problems, namesIt) }
	l.await("back", func() string {
		isDecided := l.master() != nil || slices.ContainsFunc(l.hosts, refuses)
		return unless(isDecided, "nobody replaces %s: %s", stopped.name, l.problems())
	})
	return l.master() == nil
}

func (l *life) remove(h *host) int {
	h.powerOff()
	h.wanted, l.retired, l.gone = false, append(l.retired, h.name), append(l.gone, h.name)
	place := slices.Index(l.hosts, h)
	l.hosts = slices.Delete(l.hosts, place, place+1)
	return place
}

// tidyUp follows the remedies for past events: it acknowledges losses, and forgets instances that will not return.
func (l *life) tidyUp() {
	for _, h := range l.hosts {
		if h.status != nil && slices.ContainsFunc(h.status.Problems, is(admin.ProblemEntriesLost)) {
			l.warned, l.alarmed = true, true
			l.run(h, "acknowledge")
		}
		if h.status == nil || l.has("init") {
			continue
		}
		for _, name := range l.retired {
			if slices.ContainsFunc(h.status.Problems, func(p admin.Finding) bool {
				return p.Code == admin.ProblemMemberGone && strings.Contains(p.Text, `"`+name+`" has`)
			}) {
				ctx, cancel := context.WithTimeout(context.Background(), l.lease)
				_, err := h.api().Forget(ctx, name)
				cancel()
				l.note("forget %s on %s: %v", name, h.name, err)
			}
		}
	}
}

// replace starts the new machine, and stops the old one.
func (l *life) replace(h *host, wait func(*life, *host), next *host) {
	next.witness = h.witness
	wait(l, l.install(next, len(l.hosts)))
	l.retire(h)
	l.dismiss()
	wait(l, next)
}

func (l *life) startFirst(h *host) { l.replace(h, (*life).person, l.newHost()) }

// stopFirst stops the old machine, and then starts the new one.
func (l *life) stopFirst(h *host) {
	next := l.newHost()
	next.witness = h.witness
	l.person(l.install(next, l.retire(h)))
}

func replaceAll(wait func(*life, *host)) func(*life, *host) {
	return func(l *life, first *host) {
		for _, h := range l.from(first) {
			l.replace(h, wait, l.newHost())
		}
	}
}

// replaceAtOnce starts all new machines, waits until they are ready, and then stops the old ones.
// A voter may have left before a spare got its vote, so the operator counts the votes before each stop.
func (l *life) replaceAtOnce(first *host) {
	before := l.from(first)
	for _, h := range before {
		next := l.newHost()
		next.witness = h.witness
		l.install(next, len(l.hosts))
	}
	for _, next := range l.hosts[len(before):] {
		l.orchestrator(next)
	}
	for _, h := range before {
		l.await("back", func() string {
			follows := h.instance != nil && h.status != nil && h.status.Master != nil
			mayStop := follows && (h.status.Votes == nil || h.status.Votes.Heard > h.status.Votes.Needed)
			return unless(mayStop, "%s has no master, or no more votes than needed: %s", h.name, l.problems())
		})
		l.retire(h)
	}
}

// replaceDead replaces a machine that has died with its disk. The new one may get its name and its address.
func replaceDead(sameName bool) func(*life, *host) {
	return func(l *life, h *host) {
		l.allowed++
		l.crashed()
		next := l.newHost()
		next.witness = h.witness
		if sameName {
			next.name, next.addr, l.erased = h.name, h.addr, h.name
		}
		place := l.remove(h)
		l.pause(l.lease * 3)
		l.install(next, place)
		l.dismiss()
		l.person(next)
	}
}

// copyDisk copies the files of a running or a stopped host.
func copyDisk(from, to string) {
	check(os.MkdirAll(to, 0o755))
	_ = exec.Command("cp", "-a", from+"/.", to).Run() // a temporary file may vanish meanwhile
}

// copyFrom gives a new host the state and the settings of another.
func (h *host) copyFrom(original *host) {
	copyDisk(original.disk(), h.disk())
	copyDisk(original.file(""), h.file(""))
	h.joined, h.renamed = original.joined, true
}

// clone replaces a machine by a copy of its disk under another name, which starts beside the original.
func (l *life) clone(h *host) {
	next := l.newHost()
	next.copyFrom(h)
	next.confirmClone()
	l.replace(h, (*life).person, next)
}

// cloneWithName starts a copy of a slave beside the original. The operator sees the problem, and renames the copy.
func (l *life) cloneWithName(*host) {
	h, next := l.target(1), l.newHost()
	next.name, next.witness = h.name, h.witness
	next.copyFrom(h)
	later := l.waiting // two voters with one identity are no promise under faults
	l.waiting = nil
	l.install(next, len(l.hosts))
	l.await("honest", func() string {
		noticed := next.status != nil && slices.ContainsFunc(next.status.Problems, is(admin.ProblemClone))
		return unless(noticed, "the clone has no problem clone: %s", l.problems())
	})
	l.waiting = later
	l.stop(next)
	l.rename(next)
	next.confirmClone()
	l.start(next)
	l.person(next)
	l.retire(h)
}

// revert puts a machine back to a snapshot. The operator removes its state directory before the instance starts.
func (l *life) revert(h *host) {
	l.allowed++
	l.erase(h)
	l.person(h)
}

// erase resets a machine, whose instance then starts without its state directory.
func (l *life) erase(h *host) {
	l.crashed()
	l.reboot(h)
	check(os.RemoveAll(h.disk() + "/interlok-ha"))
	l.erased = h.name
}

// confirmFence follows the remedy of a master that does not run the fence command, because a new instance has the name
// of the previous master. The operator confirms only for the machine that this step has switched off.
func (l *life) confirmFence(h *host) {
	asks := func(p admin.Finding) bool {
		text := findings.Whole(p)
		confirms := strings.Contains(text, "fence confirm ") && strings.HasSuffix(text, " "+l.erased)
		return p.Code == admin.ProblemFence && confirms
	}
	if h.status != nil && slices.ContainsFunc(h.status.Problems, asks) {
		ctx, cancel := context.WithTimeout(context.Background(), l.lease)
		defer cancel()
		_, err := h.api().ConfirmFence(ctx, l.erased)
		l.note("fence confirm %s on %s: %v", l.erased, h.name, err)
	}
}

// restore puts all state directories back from a backup, and raises the generation.
func (l *life) restore(first *host) {
	for _, h := range l.hosts {
		copyDisk(h.disk(), h.dir+"/backup")
	}
	l.switchover(first)
	l.awaitWhole()
	isTorn := l.rng.IntN(2) == 0 // the backup has read the file intact later than the cache
	allAtOnce(func(l *life, h *host) {
		l.reboot(h)
		for _, name := range must(filepath.Glob(h.disk() + "/interlok-ha/*/*/intact")) {
			if saved := strings.Replace(name, h.disk(), h.dir+"/backup", 1); isTorn {
				_ = os.WriteFile(saved, must(os.ReadFile(name)), 0o600) // the backup may lack the directory
			}
		}
		check(os.RemoveAll(h.disk() + "/interlok-ha"))
		copyDisk(h.dir+"/backup/interlok-ha", h.disk()+"/interlok-ha")
		check(os.RemoveAll(h.dir + "/backup"))
		l.settings["cluster.generation"] = len(l.runs)
	})(l, first)
	l.allowed++
	l.discards = true
	l.forceIfIncomplete()
}

// forceIfIncomplete waits for a master, and forces a promotion if no copy of the cache counts as intact.
func (l *life) forceIfIncomplete() {
	waits := func(h *host) bool {
		if h.witness {
			return false
		}
		has := func(code string) bool { return slices.ContainsFunc(h.status.Problems, is(code)) }
		return h.status != nil && has(admin.ProblemCommit) && has(admin.ProblemNoMaster)
	}
	l.planned = true
	l.await("back", func() string {
		if l.master() != nil {
			return ""
		}
		if i := slices.IndexFunc(l.hosts, waits); i >= 0 && len(l.active) == 0 {
			return unless(l.run(l.hosts[i], "promote", "--force", "--yes"), "the forced promotion fails")
		}
		return "there is no master: " + l.problems()
	})
	l.planned = false
}

// loseQuorum loses two of three machines for good, goes on by force, and adds two new ones, one at a time.
func (l *life) loseQuorum(survivor *host) {
	l.planned, l.discards = true, true
	l.allowed += 2
	for _, h := range l.from(survivor)[1:] {
		l.remove(h)
	}
	l.pause(4 * l.lease)
	l.await("back", func() string { return unless(len(l.active) == 0, "a fault lasts") })

	l.forced = &forcedPromotion{survivor, l.hits}
	l.order(survivor, "promote", "--force", "--yes")
	for range 2 {
		l.person(l.install(l.newHost(), len(l.hosts)))
	}
	l.forced = nil
	l.planned = false
}
