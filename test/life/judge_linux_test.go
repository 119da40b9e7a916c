package life

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// The bounds are in fair time.
const (
	backLeases   = 10               // until the service works again
	honestLeases = 3                // until an alarm: one to notice the outage, and the two that are promised
	patience     = 40 * time.Second // until a procedure can go on, or all is well; a failed disk is tried every 10 s
)

// longStall is a pause of a process that can cost a lease.
const longStall = 250 * time.Millisecond

// The fair clock advances only as often as the test is woken in time, so a starved machine stretches all bounds.
var fairTime, lastLongStall atomic.Int64

func fairNow() time.Duration { return time.Duration(fairTime.Load()) }

func runFairClock() {
	const period = 20 * time.Millisecond
	var lost time.Duration // the time lost lately; several short stalls delay a round trip as much as a long one
	for {
		before := boottime.Now()
		time.Sleep(period)
		if lost = lost*19/20 + boottime.Now() - before - period; lost > longStall {
			lastLongStall.Store(int64(boottime.Now()))
		}
		fairTime.Add(int64(period))
	}
}

// violation is a broken promise, or with the check "test" an error of the test itself.
type violation struct{ check, text string }

func (v *violation) String() string { return v.check + ": " + v.text }

func (l *life) fail(check, format string, args ...any) {
	v := &violation{check, fmt.Sprintf(format, args...)}
	l.note("VIOLATION %v", v)
	for _, h := range l.hosts {
		l.note("status of %s: %s", h.name, must(json.Marshal(h.status)))
	}
	panic(v)
}

// watch is what the judge remembers.
type watch struct {
	runs         []run
	jobs         []job
	lastPut      time.Duration // time of the last acknowledged put
	owedSince    time.Duration // fair time since which the service should work, and does not
	lastStarved  time.Duration // fair time at which this machine or the judge last stalled
	outcome      string        // what is wrong with the service
	wrongSince   time.Duration // fair time of the last change of outcome
	unguarded    []stretch     // times in which only the token is promised
	lastSlowTick time.Duration // when the test last looked away for a lease, as it does while systemd boots
	wholeHosts   int           // number of hosts when the cluster was last whole
}

// stretch is a time in which neither the instance nor the keeper of a host could act.
type stretch struct {
	host     *host
	from, to time.Duration
}

// working returns the runs that have just written to the journal.
func (l *life) working() []run {
	recently := boottime.Now() - l.lease/2
	return slices.DeleteFunc(slices.Clone(l.runs), func(r run) bool { return r.ended || r.to < recently })
}

func (l *life) judge() {
	l.runs = l.journal.allRuns()
	if l.starved() {
		l.lastStarved = fairNow()
	}
	l.judgeOne()
	l.judgeJobs()
	l.acknowledgeUnreportedSteps()
	l.judgeBack()
	l.judgeHonest()
}

// judgeOne checks that with a quorum no two services work at once, and that tokens grow.
func (l *life) judgeOne() {
	excused := func(h *host, at time.Duration) bool {
		return l.isUnguarded(h) || slices.ContainsFunc(l.unguarded, func(s stretch) bool {
			return s.host == h && s.from <= at && at <= s.to
		})
	}
	for i, b := range l.runs {
		for _, a := range l.runs[:i] {
			switch {
			case a.token == b.token && a.host != b.host:
				l.fail("one", "%s and %s have the same token %s", a.host.name, b.host.name, a.token)
			case l.quorum == 0 || l.has("readme") || excused(a.host, b.from) || excused(b.host, b.from):
			case l.has("library") && b.from <= a.lastLongPause: // nothing ends a function while its process stalls
			case b.from <= a.to:
				l.fail("one", "two at work: %s until %s, and %s from %s",
					a.host.name, stamp(a.to), b.host.name, stamp(b.from))
			case b.token < a.token:
				l.fail("one", "%s began with the token %s after %s with %s", b.host.name, b.token, a.host.name, a.token)
			}
		}
	}
	if !l.has("address") || l.quorum == 0 {
		return
	}
	holders := slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool {
		return excused(h, boottime.Now()) || !h.hasFloating()
	})
	if len(holders) > 1 && holders[0].hasFloating() { // it has not just moved between the two looks
		l.fail("one", "%s and %s have the floating address", holders[0].name, holders[1].name)
	}
}

// able reports whether the service has to work now. While faults last, that takes a majority of hosts that nothing has
// touched since the cluster was whole, and a candidate among them.
func (l *life) able() bool {
	if l.planned || slices.ContainsFunc(l.active, func(f *injury) bool { return f.excuses }) {
		return false
	}
	sound, candidate := 0, false
	for _, h := range l.hosts {
		if !h.shaky && h.running() {
			sound, candidate = sound+1, candidate || !h.witness && h.status != nil && h.status.Instance.Barred == ""
		}
	}
	lost := l.wholeHosts - sound
	if l.database != nil && l.database.shaky {
		lost++
	}
	return len(l.active) == 0 || candidate && lost < max(l.quorum, 2)
}

func (l *life) judgeBack() {
	before := l.lastPut
	for _, r := range l.runs {
		l.lastPut = max(l.lastPut, r.put)
	}
	if l.lastPut > before || !l.able() {
		l.owedSince = fairNow()
	}
	if fairNow()-l.owedSince > backLeases*l.lease {
		l.failUnless(fairNow()-l.lastStarved <= backLeases*l.lease, "back",
			"no put succeeded for %d leases, though enough machines live: %s", backLeases, l.problems())
	}
}

// judgeHonest checks that no status is green while the service is down or runs twice. Without a health check, nobody
// can know of a service that is frozen.
func (l *life) judgeHonest() {
	outcome := ""
	switch n := len(l.working()); {
	case n > 1:
		outcome = "has run twice"
	case n == 0 && !slices.ContainsFunc(l.hosts, func(h *host) bool { return h.stopped[service] > 0 }):
		outcome = "has been down"
	}
	if outcome != l.outcome {
		l.outcome, l.wrongSince = outcome, fairNow()
	}
	for _, h := range l.hosts {
		long := fairNow()-max(l.wrongSince, h.since) > honestLeases*l.lease
		if h.status == nil || len(h.status.Problems) > 0 || h.program != l.program {
			h.greenSince = fairNow()
		}
		green := fairNow()-h.greenSince > l.lease // an alarm ends a moment before a new service writes its first line
		if outcome != "" && long && green && len(l.runs) > 0 {
			l.failUnless(fairNow()-l.lastStarved <= honestLeases*l.lease, "honest",
				"the service %s for %d leases, and %s has no problem", outcome, honestLeases, h.name)
		}
	}
}

func (l *life) stalledSince(at time.Duration) bool { return time.Duration(lastLongStall.Load()) > at }

// starved reports whether the machine or the judge has just stalled.
func (l *life) starved() bool {
	recently := boottime.Now() - l.lease
	return l.stalledSince(recently) || l.lastSlowTick > recently
}

func (l *life) problems() (text string) {
	for _, h := range l.hosts {
		text += fmt.Sprintf("[%s: %s] ", h.name, describe(h.status))
	}
	return strings.TrimSpace(text)
}

// flaw says why the cluster is not whole, or is empty.
func (l *life) flaw() string {
	m, working := l.master(), l.working()
	switch {
	case len(l.active) > 0:
		return "a fault lasts"
	case m == nil || len(working) != 1 || working[0].host != m:
		return fmt.Sprintf("%d services work: %s", len(working), l.problems())
	case min(working[0].put, working[0].sent) < boottime.Now()-l.lease:
		return "puts or fenced messages are not acknowledged: " + l.problems()
	case l.has("address") && !m.hasFloating():
		return "the master lacks the floating address"
	case l.has("unit") && len(l.jobs) == 0:
		return "the timer has started no job"
	}
	for _, h := range l.hosts {
		switch s := h.status; {
		case s == nil || s.Master == nil || s.Master.ID != m.status.Instance.ID:
			return fmt.Sprintf("%s does not follow %s: %s", h.name, m.name, l.problems())
		case len(s.Problems) > 0:
			return fmt.Sprintf("the service works, but %s has problems: %v", h.name, s.Problems)
		case h != m && !slices.Contains(m.status.Cache.InSync, h.name):
			return h.name + " is not in sync, and no status says so"
		case s.Votes != nil && (!s.Votes.Agreed || s.Votes.Heard < 2*l.quorum-1):
			return fmt.Sprintf("%s has %d votes, and no status says so", h.name, s.Votes.Heard)
		}
	}
	return ""
}

// awaitWhole waits until one run of the service has worked for a lease in a cluster without a flaw.
func (l *life) awaitWhole() {
	var since time.Duration
	runs := 0
	l.dismiss()
	l.await("honest", func() string {
		l.tidyUp()
		flaw := l.flaw()
		if flaw != "" || runs != len(l.runs) {
			since, runs = fairNow(), len(l.runs)
		}
		return flaw + unless(flaw != "" || fairNow()-since > l.lease, "the service does not stay in one place")
	})
	for _, h := range l.made {
		h.shaky = false
	}
	l.wholeHosts, l.planned = len(l.hosts), false
}

// judgeStep judges what can be judged only in a whole cluster.
func (l *life) judgeStep(began time.Duration) {
	starts, stalled, now := 0, l.stalledSince(began-l.lease), l.working()
	for _, r := range l.runs {
		if r.from > began && !l.preferred(r.host) {
			starts++
		}
		stalled = stalled || r.lastLongPause > began
		if len(now) == 1 && r.token > now[0].token && r.from < now[0].from {
			l.fail("one", "%s works with the token %s, which a store refuses after %s",
				now[0].host.name, now[0].token, r.token)
		}
	}
	if l.has("failback") {
		l.allowed *= 2 // the role may have returned just before the operator's next move
	}
	if !l.disturbed && starts > l.allowed {
		l.failUnless(stalled, "calm", "the service was started %d times, and the manual allows %d", starts, l.allowed)
	}
	l.judgeKept(stalled)
	if l.alarmed && l.keepsAll() {
		l.failUnless(stalled, "honest", "a master warned of a loss, though every instance was stopped gracefully")
	}
	graceful := l.hits == 0 && slices.Contains([]string{"switchover", "drain", "restart"}, l.procedure)
	if key := l.journal.takeRepeated(); key != "" && graceful {
		l.failUnless(stalled, "calm", "the step %s ran twice, though a planned hand-over waits for it", key)
	}
	l.await("honest", func() string {
		h := l.anyHost()
		return unless(l.run(h, "status", "--exit-code") || h.flaps, "status --exit-code fails on %s", h.name)
	})
	if l.has("init") {
		l.judgeMembers()
	}
	l.tally.add(l.stalledSince(began), l.excused)
}

// keepsAll reports whether the step is a procedure without faults, after which a quorum proves that nothing is lost.
func (l *life) keepsAll() bool {
	forgets := l.mayLose || l.discards || l.unproved || l.has("volatile")
	return l.quorum > 0 && l.hits == 0 && !forgets
}

// judgeKept checks that the master has all that was acknowledged, and that the runs of workflows end.
func (l *life) judgeKept(stalled bool) {
	var export bytes.Buffer
	var at time.Duration
	has, began := map[string]bool{}, boottime.Now()
	l.await("kept", func() string {
		m := l.master()
		if m == nil {
			return "there is no master"
		}
		export.Reset()
		at = boottime.Now()
		err := m.api().CacheExport(context.Background(), admin.DefaultCache, &export)
		epoch := m.status.Instance.Epoch
		l.ask(m)
		if err != nil || l.master() != m || m.status.Instance.Epoch != epoch {
			return fmt.Sprint("no export succeeds: ", err)
		}
		has = exportedKeys(export.Bytes())
		return unless(!l.has("workflows"), "%s", l.journal.unfinished(has, began))
	})
	l.judgeGone(has, at)
	switch loss := l.journal.audit(has, at); {
	case loss == "" || l.discards || l.has("volatile"):
	case !l.mayLose:
		l.failUnless(stalled && l.quorum == 0, "kept", "%s", loss)
	case !l.warned:
		l.failUnless(stalled && l.quorum == 0, "honest", "%s, and no master warned of it", loss)
	}
}

func exportedKeys(export []byte) map[string]bool {
	has := map[string]bool{}
	for text := range bytes.Lines(export) {
		var line admin.CacheLine
		check(json.Unmarshal(text, &line))
		has[line.Key] = true
	}
	return has
}

// run runs a subcommand on a host, and reports whether it succeeded.
func (l *life) run(h *host, args ...string) bool {
	_, ok := l.call(h, exec.Command(h.program, args...))
	return ok
}

// call runs a command on a host whose instance runs. It returns the output, and whether the command succeeded.
func (l *life) call(h *host, cmd *exec.Cmd) (output string, ok bool) {
	if !h.running() {
		return "", false
	}
	return l.finish(h, cmd)
}

// finish is like call, for any host that is on.
func (l *life) finish(h *host, cmd *exec.Cmd) (output string, ok bool) {
	var out bytes.Buffer
	args := cmd.Args[1:]
	cmd.Stdout = io.MultiWriter(&out, h.log)
	p := h.start(cmd)
	for !p.ended() {
		l.tick()
	}
	l.note("%s on %s: %v", strings.Join(args, " "), h.name, p.ProcessState)
	return out.String(), p.ProcessState.Success()
}
