package life

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/test/machine"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
)

// life is a cluster that plays a plan. One goroutine is its operator, its init systems, its faults and its judge:
// whenever it waits, it calls tick. A violation ends it by a panic, which play recovers.
type life struct {
	plan
	t        *testing.T
	program  string
	dir      string // has the logs
	story    *os.File
	lease    time.Duration
	network  network
	journal  *journal
	hosts    []*host // those that belong to the cluster now, without the database
	made     []*host // all that ever existed
	database *host
	quorum   int
	settings map[string]any
	keys     string
	retired  []string // names of instances that will not return
	tally    *tally

	// These are for a cluster that init has made.
	token, tokenFor  string   // the latest output of init, and the tokenFacts of that time
	rekeyed          int      // how often the key was changed
	gone             []string // names of the machines that wait for members rm
	restoreMulticast func()

	step
	watch
}

// step is the state of the present step.
type step struct {
	rng       *mathrand.Rand
	waiting   []string  // faults that have not begun
	active    []*injury // faults that last
	procedure string    // its name, or empty
	erased    string    // the name under which a switched-off machine returns without its state, or empty
	disturbed bool      // a fault has hit the master or the whole cluster, or several faults have begun
	hits      int       // number of faults that have begun
	allowed   int       // how often the manual lets the service start anew
	planned   bool      // the manual says that nobody works now
	mayLose   bool      // the manual says that entries can be lost, with a warning
	discards  bool      // the step can lose entries without a warning
	unproved  bool      // a majority has lost its disks, so nobody can prove that nothing is lost
	warned    bool      // a master has warned of a loss
	alarmed   bool      // the problem entries-lost was raised in this very step
	excused   bool      // a stall has excused a violation

	// forced is set while a lost quorum is being replaced.
	forced *forcedPromotion
}

func (l *life) note(format string, args ...any) {
	fmt.Fprintln(l.story, stamp(boottime.Now()), fmt.Sprintf(format, args...))
}

// stamp returns a time of the journal as the logs show it.
func stamp(at time.Duration) string {
	return time.Now().Add(at - boottime.Now()).Format("15:04:05.000")
}

// setUp starts the cluster, and waits until it is whole.
func (l *life) setUp() {
	s := shapes[l.plan[0][0]]
	l.lease, l.quorum, l.keys = lease, s.quorum, newKey()
	if l.has("address") || l.has("unit") {
		l.lease = max(lease, 3*time.Second) // systemd is slow, and the kernel removes an address in time
	}
	ms := l.lease.Milliseconds()
	l.settings = map[string]any{
		"delay": ms / 6, "retries": 6, "alone.wait": 3 * ms,
		"cache.socket.timeout":   ms / 3,
		"workload.restart.delay": 100, "workload.restart.window": 3, "workload.stop.timeout": 3 * ms,
	}
	if l.has("health") {
		l.settings["health.command"], l.settings["health.interval"] = "test ! -e /run/sick", ms/3
		l.settings["health.start"] = ms
	}
	l.journal.async = l.has("async")
	if !l.has("init") {
		l.settings["cache.replicate.asynchronously"] = l.journal.async
	}
	if l.has("unit") {
		l.settings["workload.unit"] = firstUnit
	}
	if l.has("busy") {
		l.settings["cache.max.entries"], l.settings["cache.ring.bytes"] = 30000, 1<<20
	}
	if l.has("evicts") {
		l.settings["cache.max.entries"] = smallCache
	}
	if l.has("volatile") {
		l.settings["cache.persist"] = false
	}
	if l.has("failback") {
		l.settings["failback"] = 2
	}
	if l.has("fence") {
		l.settings["fence.command"] = self + " " + fenceVerb
	}
	if l.has("address") {
		l.settings["address"] = floating + "/24@eth0"
	}
	if l.has("python") {
		l.installPython()
	}
	if l.has("database") {
		l.database = l.newHost()
		l.database.boot(&l.network, l.journal)
		enter := fmt.Sprintf("--net=/proc/%d/ns/net", l.database.first.Process.Pid)
		l.settings["witness"] = witnesstest.Postgres(l.t, l.database.ip(), "nsenter", enter).URL
	}
	for i := range s.candidates + s.witnesses {
		h := l.newHost()
		h.witness, h.wanted = i >= s.candidates, true
		if l.has("released") && i != 1 { // one machine uses that release's token with today's join
			h.program, h.nextProgram = *old, *old
		}
		l.hosts = append(l.hosts, h)
	}
	switch {
	case l.has("init"):
		l.dropMulticast()
		l.runInit()
	case l.has("peers") && !l.has("readme"):
		l.dropMulticast()
		l.settings["peers"], l.settings["cache.bind"] = strings.Join(l.addresses(), ";"), ":2711"
	}
	l.planned = true
	l.awaitWhole()
	if l.has("released") {
		began := l.beginStep("the upgrade from the latest release")
		l.rollOut(l.program, l.target(1))
		l.awaitWhole()
		l.judgeStep(began)
	}
}

func newKey() string {
	return base64.StdEncoding.EncodeToString([]byte((rand.Text() + rand.Text())[:32])) + "\n"
}

func newBootID() string { return fmt.Sprintf("%.8s-0000-4000-8000-%.12s", unique(), unique()) }

// newHost makes a machine with an empty disk. It is off, and not yet one of l.hosts.
func (l *life) newHost() *host {
	n := len(l.made) + 1
	h := &host{port: n, addr: n, name: fmt.Sprint("h", n), bootID: newBootID(), program: l.program, shaky: true}
	h.dir, h.stopped = fmt.Sprint(l.dir, "/", n), map[part]int{}
	h.nextProgram, h.container = h.program, !l.has("init") || l.has("container")
	h.log = must(os.OpenFile(h.dir+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600))
	check(os.MkdirAll(h.disk(), 0o755))
	check(unix.Mount("tmpfs", h.disk(), "tmpfs", 0, "mode=0755,size="+diskSize))
	check(os.Mkdir(h.dir+"/etc", 0o755))
	if h.keys = l.keys; l.has("unit") && (l.database != nil || !l.has("database")) {
		h.machine = machine.New(l.t, 1).Machines[0]
		h.installUnits(l.serviceProgram(), l.workflowsSetting())
	}
	l.made = append(l.made, h)
	return h
}

// saveJournals appends the journal of each host on which systemd runs to its log, because its instance logs there.
func (l *life) saveJournals() {
	for _, h := range l.made {
		if h.machine != nil && h.links != nil {
			text, _ := h.machine.Run("timeout", "10", "journalctl", "-o", "short-precise") // it includes any error
			_, _ = fmt.Fprintln(h.log, text)
		}
	}
}

func (l *life) tearDown() {
	for _, f := range l.active {
		f.heal()
	}
	for _, h := range l.made {
		h.powerOff()
		_, _ = unix.Unmount(h.disk(), unix.MNT_DETACH), h.log.Close()
	}
}

// preferred reports whether failback returns to this host.
func (l *life) preferred(h *host) bool { return l.has("failback") && h == l.hosts[0] }

// switchOn boots a host unless it is on.
func (l *life) switchOn(h *host) {
	if h.thread != nil {
		return
	}
	h.boot(&l.network, l.journal)
	switch h.installProgram(); {
	case l.has("readme"):
		h.start(exec.Command(self, clientVerb, h.ip()))
	case l.has("unit") && !l.has("init"):
		h.shell("interlok-ha unit setup '%s'", l.settings["workload.unit"])
	}
}

// launch starts the instance of a host with the present settings. A host that still has to join needs several calls.
func (l *life) launch(h *host) {
	if l.switchOn(h); l.has("init") {
		if !l.join(h) {
			return
		}
		if !l.has("guide") {
			l.editSettings(h)
		}
	}
	h.program = h.nextProgram
	h.installProgram()
	var environ []string
	if !l.has("init") {
		environ = l.configure(h)
	}
	l.note("%s starts on host %d", h.name, h.port)
	h.instance, h.shaky, h.leaving, h.answered = h.start(l.command(h, environ)), true, false, false
}

// tick does what is due, looks at the cluster, and judges it.
func (l *life) tick() {
	time.Sleep(l.lease / 8)
	began := boottime.Now()
	l.healDue()
	for len(l.journal.fences) > 0 {
		l.fence(<-l.journal.fences)
	}
	for _, h := range l.hosts {
		l.supervise(h)
		l.ask(h)
		l.confirmFence(h)
	}
	if now := boottime.Now(); now-began > l.lease {
		l.lastSlowTick = now
	}
	l.judge()
}

// supervise starts an instance that should run, as an init system does.
func (l *life) supervise(h *host) {
	if h.instance != nil && h.instance.ended() {
		// Package ha ends a process whose work did not return in time, as after a freeze.
		state := h.instance.ProcessState
		late := l.has("library") && (state.ExitCode() == 70 || !state.Exited())
		refused := !h.answered && l.hits > 0 // it does not start without a network card, for example
		if !late && !refused && h.wanted && !h.leaving {
			l.fail("back", "the instance %s ended by itself: %v", h.name, state)
		}
		h.instance = nil
	}
	if h.instance == nil && h.wanted && h.held == 0 {
		l.launch(h)
	}
}

// ask updates the status of a host.
func (l *life) ask(h *host) {
	before := h.status
	h.status = nil
	if h.running() && h.stopped[instance] == 0 {
		ctx, cancel := context.WithTimeout(context.Background(), l.lease/2)
		defer cancel()
		if s, err := h.api().Status(ctx); err == nil {
			// The problem flapping is about the past, and rightly outlasts a step.
			all := len(s.Problems)
			s.Problems = slices.DeleteFunc(s.Problems, is(admin.ProblemFlapping))
			h.status, h.flaps, h.answered = &s, len(s.Problems) < all, true
			l.warned = l.warned || s.Cache != nil && s.Cache.Lost != ""
		}
	}
	if before == nil {
		h.since = fairNow()
	}
	if describe(before) != describe(h.status) {
		l.note("  %s: %s", h.name, describe(h.status))
	}
}

func is(code string) func(admin.Finding) bool {
	return func(f admin.Finding) bool { return f.Code == code }
}

func describe(s *admin.Status) string {
	if s == nil {
		return "no answer"
	}
	text := fmt.Sprint(s.Instance.State, ", epoch ", s.Instance.Epoch)
	for _, p := range s.Problems {
		text += ", " + p.Code
	}
	return text
}

// fence switches off the machine with the requested name, as a management board does. It is switched on again later.
func (l *life) fence(request fenceRequest) {
	defer request.conn.Close()
	l.note("%s fences %s", request.by.name, request.name)
	for _, h := range l.hosts {
		if h.name != request.name || request.by.thread == nil {
			continue
		}
		if h == request.by {
			l.fail("calm", "%s runs the fence command against itself", h.name)
		}
		l.injure(&injury{host: h, heal: l.cutPower(h), until: boottime.Now() + l.lease})
	}
}

// master returns the host that says that it is master, with the greatest epoch, or nil.
func (l *life) master() (m *host) {
	for _, h := range l.hosts {
		s := h.status
		if s != nil && s.Instance.Role == admin.RoleMaster && (m == nil || s.Instance.Epoch > m.status.Instance.Epoch) {
			m = h
		}
	}
	return m
}

// target returns the master for an even number, and another host for an odd one.
func (l *life) target(number int, more ...*host) *host {
	m := l.master()
	if m != nil && number%2 == 0 {
		return m
	}
	others := slices.DeleteFunc(slices.Concat(l.hosts, more), func(h *host) bool { return h == m || h == nil })
	return others[number/2%len(others)]
}

// pause lets time pass, as the script of a life wants it.
func (l *life) pause(d time.Duration) {
	for end := boottime.Now() + d; boottime.Now() < end; {
		l.tick()
	}
}

// await waits until missing returns no text. The limit begins anew after a fault, and stalls excuse their own length.
func (l *life) await(check string, missing func() string) {
	since, last, began := fairNow(), fairNow(), boottime.Now()
	var stalls time.Duration
	for l.tick(); ; l.tick() {
		l.repeatForcedPromotion()
		text := missing()
		if text == "" {
			return
		}
		if now := fairNow(); len(l.active) > 0 {
			since, stalls = now, 0
		} else if l.starved() {
			stalls += now - last
		}
		last = fairNow()
		if boottime.Now()-began > 10*patience {
			l.fail("starved", "this machine is too busy for a lease of %v, so try a longer -lease: %s", l.lease, text)
		}
		if fairNow()-since > patience {
			l.failUnless(fairNow()-since-stalls <= patience, check, "after %v without a fault, %s", patience, text)
		}
	}
}

func unless(ok bool, format string, args ...any) string {
	if ok {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

// beginStep resets the state of the step, and returns the time.
func (l *life) beginStep(text string) time.Duration {
	l.note("STEP %s", text)
	l.journal.takeRepeated() // what was repeated so far belongs to the last step
	l.step = step{rng: mathrand.New(mathrand.NewPCG(0, 0))}
	return boottime.Now()
}

// playStep plays a procedure and faults, waits until the cluster is whole, and judges the step.
func (l *life) playStep(actions []string) {
	began := l.beginStep(strings.Join(actions, " "))
	l.waiting = slices.DeleteFunc(slices.Clone(actions), func(a string) bool {
		name, _ := split(a)
		return faults[name].begin == nil
	})
	for _, action := range actions {
		if name, number := split(action); procedures[name].do != nil {
			l.rng = mathrand.New(mathrand.NewPCG(uint64(number), 0))
			l.procedure = name
			procedures[name].do(l, l.target(number))
		}
	}
	for len(l.waiting) > 0 {
		l.beginFault()
	}
	l.awaitWhole()
	l.judgeStep(began)
}

// signal sends a signal to the instance of a host, and reports whether it has a process.
func (h *host) signal(s syscall.Signal) bool {
	list := processes(h, []part{instance})
	signalAll(list, s)
	return len(list) > 0
}
