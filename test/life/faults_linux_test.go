package life

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// fault is one way to break something.
type fault struct {
	// begin breaks it and returns what heals it, or nil if it does not apply to this host now.
	begin    func(l *life, h *host) (heal func())
	network  bool // it can hit the database too
	all      bool // it hits all hosts
	harmless bool // alone, it does not restart the service even if it hits the master
	crash    bool // alone, it loses nothing even without a quorum
	excuses  bool // the service need not work while it lasts, even if a majority is untouched
}

var faults = map[string]fault{
	"kill-instance":   {begin: kill(instance), crash: true},
	"kill-both":       {begin: kill(keeper, instance), crash: true},
	"kill-keeper":     {begin: kill(keeper)},
	"kill-service":    {begin: kill(service)},
	"kill-all":        {begin: kill(keeper, instance), all: true},
	"power-cut":       {begin: (*life).cutPower, crash: true},
	"blackout":        {begin: (*life).cutPower, all: true},
	"stop":            {begin: (*life).terminate},
	"freeze-instance": {begin: freeze(0, instance)},
	"freeze-keeper":   {begin: freeze(0, keeper)},
	"freeze-service":  {begin: freeze(0, service), excuses: true},
	"freeze-both":     {begin: freeze(0, instance, keeper)},
	"freeze-machine":  {begin: freeze(0, instance, keeper, service)},
	"starve-instance": {begin: freeze(5*time.Millisecond, instance), excuses: true},
	"starve-machine":  {begin: freeze(5*time.Millisecond, instance, keeper, service), excuses: true},
	"cut-off":         {begin: cut(true, true), network: true},
	"deaf":            {begin: cut(true, false), network: true},
	"mute":            {begin: cut(false, true), network: true},
	"one-way":         {begin: cutLink(false), network: true},
	"cut-link":        {begin: cutLink(true), network: true},
	"all-alone":       {begin: spoil(rule{loss: 100}), all: true},
	"loss":            {begin: spoil(rule{loss: 20}), all: true},
	"bursts":          {begin: spoil(rule{burst: 600 * time.Millisecond}), all: true},
	"jitter":          {begin: spoil(rule{jitter: 200 * time.Millisecond, double: 20}), all: true},
	"reject":          {begin: firewall("meta l4proto tcp reject with tcp reset; reject")},
	"cache-port":      {begin: firewall("meta l4proto tcp reject with tcp reset"), excuses: true, harmless: true},
	"no-multicast":    {begin: spoil(rule{multicast: true, loss: 100}), all: true},
	"card-down":       {begin: (*life).cardDown},
	"new-address":     {begin: (*life).readdress, harmless: true},
	"no-descriptors":  {begin: (*life).useUpDescriptors, excuses: true},
	"disk-full":       {begin: (*life).fillDisk},
	"sick":            {begin: (*life).sicken},
}

// injury is a fault that lasts.
type injury struct {
	fault
	host  *host
	heal  func()
	until time.Duration
}

// beginFault begins the next fault of the step, and lets some time pass.
func (l *life) beginFault() {
	name, number := split(l.waiting[0])
	l.waiting = l.waiting[1:]
	rng, f := rand.New(rand.NewPCG(uint64(number), 1)), faults[name]
	targets := []*host{l.target(number)}
	if f.all {
		targets = slices.Clone(l.hosts)
	} else if f.network {
		targets[0] = l.target(number, l.database)
	}
	until := boottime.Now() + time.Duration((0.2+4*rng.Float64())*float64(l.lease))
	gap := time.Duration(rng.Float64() * float64(l.lease))
	if number == 0 {
		until, gap = boottime.Now()+4*l.lease, 2*l.lease
	}
	l.hits++
	alone := l.alone()
	l.disturbed = l.disturbed || !alone || !f.harmless && slices.Contains(targets, l.master())
	l.discards = l.discards || l.quorum == 0 && !(alone && f.crash)
	for _, h := range targets {
		heal := f.begin(l, h)
		l.note("FAULT %s on %s, applies: %t", name, h.name, heal != nil)
		if heal != nil {
			l.injure(&injury{f, h, heal, until})
		}
	}
	l.pause(gap)
}

// alone reports whether the step consists of the one fault that has begun.
func (l *life) alone() bool { return l.hits == 1 && len(l.waiting) == 0 && l.procedure == "" }

func (l *life) injure(f *injury) {
	l.active = append(l.active, f)
	f.host.shaky = true
}

// healDue ends the faults whose time is over. If the service has to work in spite of a fault, it lasts until then.
func (l *life) healDue() {
	now, owed := boottime.Now(), l.able()
	var due []*injury
	l.active = slices.DeleteFunc(l.active, func(f *injury) bool {
		if now < f.until || owed && l.lastPut < f.until {
			return false
		}
		due = append(due, f)
		return true
	})
	for _, f := range due {
		l.note("HEAL %s", f.host.name)
		f.heal()
	}
}

// crashed notes that an instance has lost its memory. Together with a second event, that can lose commits in memory.
func (l *life) crashed() {
	onDisk := l.hasAny("library disk")
	others := slices.ContainsFunc(l.made, func(h *host) bool { return h.shaky })
	l.mayLose = l.mayLose || !onDisk && (others || l.procedure != "" || len(l.waiting) > 0)
}

// holdDown keeps the instance of a host from being started again, until the returned function is called.
func holdDown(h *host) func() {
	h.held++
	return func() { h.held-- }
}

func (l *life) cutPower(h *host) func() {
	l.crashed()
	h.powerOff()
	h.bootID = newBootID()
	return holdDown(h)
}

func (l *life) terminate(h *host) func() {
	h.signal(syscall.SIGTERM)
	h.leaving = h.leaving || h.running() // it may just have ended by an earlier fault
	return holdDown(h)
}

// processes returns those of the parts that exist.
func processes(h *host, parts []part) (list []*os.Process) {
	for _, p := range parts {
		if found := h.find(p); found != nil {
			list = append(list, found)
		}
	}
	return list
}

func signalAll(list []*os.Process, s syscall.Signal) {
	for _, p := range list {
		_ = p.Signal(s) // it may have ended
	}
}

func kill(parts ...part) func(*life, *host) func() {
	return func(l *life, h *host) func() {
		list := processes(h, parts)
		if len(list) == 0 {
			return nil
		}
		from := boottime.Now()
		signalAll(list, syscall.SIGKILL)
		if !slices.Contains(parts, instance) {
			return func() {}
		}
		if h.stopped[keeper] > 0 {
			l.unguarded = append(l.unguarded, stretch{h, from, from + backLeases*l.lease})
		}
		l.crashed()
		h.leaving = true
		return holdDown(h)
	}
}

// freeze stops parts of an instance. If they get a share, they run for that long in each sixth of a lease.
func freeze(share time.Duration, parts ...part) func(*life, *host) func() {
	return func(l *life, h *host) func() {
		list := processes(h, parts)
		if len(list) == 0 {
			return nil
		}
		from := boottime.Now()
		for _, p := range parts {
			h.stopped[p]++
		}
		signalAll(list, syscall.SIGSTOP)
		end, ended := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(ended)
			defer signalAll(list, syscall.SIGCONT)
			for share > 0 {
				select {
				case <-end:
					return
				case <-time.After(l.lease / 6):
				}
				signalAll(list, syscall.SIGCONT)
				time.Sleep(share)
				signalAll(list, syscall.SIGSTOP)
			}
			<-end
		}()
		return func() {
			close(end)
			<-ended
			if l.isUnguarded(h) {
				l.unguarded = append(l.unguarded, stretch{h, from, boottime.Now() + l.lease})
			}
			for _, p := range parts {
				h.stopped[p]--
			}
		}
	}
}

// isUnguarded reports whether nothing on a host can end its service in time.
func (l *life) isUnguarded(h *host) bool {
	return h.stopped[instance] > 0 && (h.stopped[keeper] > 0 || l.has("library"))
}

func cut(in, out bool) func(*life, *host) func() {
	return func(l *life, h *host) func() {
		var rules []*rule
		if in {
			rules = append(rules, &rule{to: h.port, loss: 100})
		}
		if out {
			rules = append(rules, &rule{from: h.port, loss: 100})
		}
		return l.network.add(rules...)
	}
}

// cutLink drops the frames from a host to the next one, and perhaps those in the other direction.
func cutLink(both bool) func(*life, *host) func() {
	return func(l *life, h *host) func() {
		other := l.hosts[(slices.Index(l.hosts, h)+1)%len(l.hosts)]
		l.disturbed = l.disturbed || other == l.master()
		other.shaky = other.shaky || !l.alone() // together with something else, the link may be needed
		rules := []*rule{{from: h.port, to: other.port, loss: 100}}
		if both {
			rules = append(rules, &rule{from: other.port, to: h.port, loss: 100})
		}
		return l.network.add(rules...)
	}
}

// spoil applies a rule to all frames that a host sends.
func spoil(r rule) func(*life, *host) func() {
	return func(l *life, h *host) func() {
		own := r
		own.from = h.port
		return l.network.add(&own)
	}
}

// firewall applies rules of nftables to all that enters or leaves a host.
func firewall(rules string) func(*life, *host) func() {
	return func(_ *life, h *host) func() {
		h.shell(`nft 'table inet life {
			chain i { type filter hook input priority 0; iif lo accept; %[1]s; }
			chain o { type filter hook output priority 0; oif lo accept; %[1]s; }; }'`, rules)
		return func() { h.shell("nft flush ruleset") }
	}
}

func (l *life) cardDown(h *host) func() {
	h.shell("ip link set eth0 down")
	return h.connect
}

// readdress gives a host another address, for good.
func (l *life) readdress(h *host) func() {
	if l.hasAny("peers init") { // the list has the addresses
		return nil
	}
	h.shell("ip addr del %s/24 dev eth0", h.ip())
	h.addr = (h.addr + 100) % 200
	h.connect()
	return func() {}
}

func (l *life) useUpDescriptors(h *host) func() {
	p := h.find(instance)
	var limit unix.Rlimit
	if p == nil || unix.Prlimit(p.Pid, unix.RLIMIT_NOFILE, nil, &limit) != nil || h.status == nil {
		return nil
	}
	open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.Pid))
	_ = unix.Prlimit(p.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: uint64(len(open)), Max: limit.Max}, nil)
	return func() {
		h.refusedAt = boottime.Now()
		if p.Signal(syscall.Signal(0)) == nil {
			_ = unix.Prlimit(p.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: limit.Max, Max: limit.Max}, nil)
		}
	}
}

// acknowledgeUnreportedSteps clears the problem stop-timeout on a host whose instance has just lacked descriptors. A
// program with workflows stops only after its last report, for which that instance could accept no connection. So the
// kill has really happened, and an operator would acknowledge it.
func (l *life) acknowledgeUnreportedSteps() {
	for _, h := range l.hosts {
		has := func(code string) bool { return h.status != nil && slices.ContainsFunc(h.status.Problems, is(code)) }
		couldNotReport := (l.has("workflows") || l.has("python")) && h.refusedAt > 0 &&
			boottime.Now() < h.refusedAt+5*l.lease
		if couldNotReport && has(admin.ProblemStopTimeout) && !has(admin.ProblemEntriesLost) {
			l.t.Logf("the lack of descriptors on %s excuses a stop that took too long", h.name)
			ctx, cancel := context.WithTimeout(context.Background(), longStall)
			_, _ = h.api().Acknowledge(ctx) // after an error the report stays, and the next call tries again
			cancel()
		}
	}
}

// fillDisk shrinks the disk of a host to what it holds.
func (l *life) fillDisk(h *host) func() {
	resize := func(size any) error { return unix.Mount("", h.disk(), "", unix.MS_REMOUNT, fmt.Sprint("size=", size)) }
	var fs unix.Statfs_t
	check(unix.Statfs(h.disk(), &fs))
	if resize(max(1, fs.Blocks-fs.Bfree)*uint64(fs.Bsize)) != nil {
		return nil // a file has just grown
	}
	return func() { check(resize(diskSize)) }
}

// sicken makes the health check of a host fail.
func (l *life) sicken(h *host) func() {
	if l.settings["health.command"] == nil || os.WriteFile(h.run+"/sick", nil, 0o600) != nil {
		return nil
	}
	return func() { _ = os.Remove(h.run + "/sick") } // a boot has removed it too
}
