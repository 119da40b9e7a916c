package units

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/manual"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// This file has the table of handovers. TestHandovers runs its cells, and TestReferenceOfHandovers prints it.

// fate is what a handover does to the service, in the words of the reference.
type fate string

const (
	stays   fate = "stays"       // It is not stopped.
	moves   fate = "moves"       // It starts on the successor within a lease, which is the pause after a kill.
	pauses  fate = "**pauses**"  // It starts on the successor after more than a lease.
	returns fate = "**returns**" // It starts on the former master again, which can take more than a lease.
	isDown  fate = "**down**"    // It starts only after the successor was repaired.
	noWait  fate = "no wait"     // It moves before the successor is lost, because the handover waits for no job.
)

// handover is a column of the table.
type handover struct {
	name     string
	settings []string
	// order is an operator's command, which returns when the handover has ended. The other handovers have a cause.
	order func(*scene) error
	cause func(*scene)
}

var handovers = [...]handover{
	{name: "switchover", order: func(s *scene) error {
		_, err := s.master.api.Switchover(s.t.Context(), "", soon)
		return err
	}},
	{name: "drain", order: func(s *scene) error {
		_, err := s.master.api.Drain(s.t.Context(), false)
		return err
	}},
	{name: "failback", settings: []string{"failover.failback=5s"}, cause: endMaintenance},
	{name: "orderly stop", cause: func(s *scene) { s.master.stop() }},
	{
		name:     "master not ready",
		settings: []string{"failover.address=10.231.9.100/24@front0"},
		cause:    func(s *scene) { s.configure(s.master, "ip link set front1 down") },
	},
}

// successorState is a row of the table.
type successorState struct {
	name  string
	fates fates
	// before runs before the handover begins, and during after that. Both are optional.
	before, during func(*scene)
	hasJobs        bool
}

type fates [len(handovers)]fate

const startFails = "the service fails at its start"

var successorStates = []successorState{
	{name: "in sync", fates: fates{moves, moves, moves, moves, moves}},
	{name: "moments behind", fates: fates{moves, moves, moves, moves, moves}, before: keepBehind},
	{name: "minutes behind", fates: fates{stays, stays, stays, isDown, isDown}, before: leaveFarBehind},
	{name: "silent", fates: fates{moves, moves, stays, moves, moves}, before: blockStream},
	{name: "drained", fates: fates{stays, stays, stays, isDown, stays}, before: drainSuccessor},
	{name: "failing its health check", fates: fates{stays, stays, stays, isDown, stays}, before: failCheck},
	{name: "lost before the wait for jobs", fates: fates{stays, stays, stays, isDown, stays}, before: loseSuccessor},
	{
		name:    "lost during that wait",
		fates:   fates{stays, stays, stays, isDown, noWait},
		before:  beginJob,
		during:  loseDuringJob,
		hasJobs: true,
	},
	{
		name:   "lost after that wait",
		fates:  fates{returns, returns, returns, isDown, returns},
		before: func(s *scene) { s.write("slow-stop", "") },
		during: loseDuringStop,
	},
	{
		name:   startFails,
		fates:  fates{returns, returns, returns, isDown, returns},
		before: breakService,
		// This row sets hasJobs only so that the service runs as systemd units instead of a plain command. The plain
		// command passes its health check even when it is broken, so it would briefly count as working.
		hasJobs: true,
	},
}

// keepBehind writes entries that each need about 0.2 s to reach the successor.
func keepBehind(s *scene) {
	s.successor.Throttle("4mbit")
	s.check(s.put("load", 100_000))
	s.check(s.put("load", 100_000))
	s.background.Go(func() {
		for range time.Tick(250 * time.Millisecond) {
			if s.put("load", 100_000) != nil { // The term or the test has ended.
				return
			}
		}
	})
}

// leaveFarBehind writes entries that need over two minutes to reach the successor.
func leaveFarBehind(s *scene) {
	s.successor.Throttle("400kbit")
	s.repair = func() { s.successor.Throttle("100mbit") }
	for i := range 70 {
		s.check(s.put(fmt.Sprint("large-", i), 100_000))
	}
	awaitOutOfSync(s)
}

// blockStream drops what the master's cache sends to the successor, which can still copy from the witness.
func blockStream(s *scene) {
	s.configure(s.successor, "nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; }; "+
		"add rule ip cut in ip saddr "+s.master.Addr()+" tcp sport 2711 drop'")
	s.repair = func() { s.configure(s.successor, "nft delete table ip cut") }
	s.check(s.put("large", 10_000))
	awaitOutOfSync(s)
}

func awaitOutOfSync(s *scene) {
	s.await("a successor that is out of sync", func() bool {
		c := s.status(s.master).Cache
		return c != nil && !slices.Contains(c.InSync, s.successor.Name())
	})
}

func drainSuccessor(s *scene) {
	_, err := s.successor.api.Drain(s.t.Context(), false)
	s.check(err)
	s.repair = func() {
		_, err := s.successor.api.Resume(s.t.Context())
		s.check(err)
	}
}

func failCheck(s *scene) {
	s.write("sick-"+s.successor.Name(), "")
	s.repair = func() { s.remove("sick-" + s.successor.Name()) }
	s.await("a failing check", func() bool { return isUnready(s, s.successor, "health") })
}

// breakService makes the service's unit fail when the successor starts it. Until that start, the successor looks ready.
func breakService(s *scene) {
	s.write("broken-"+s.successor.Name(), "")
	s.repair = func() {
		s.remove("broken-" + s.successor.Name())
		_, err := s.successor.api.Resume(s.t.Context()) // This ends its pause.
		s.check(err)
	}
}

func isUnready(s *scene, m member, code string) bool {
	reasons := s.status(m).Instance.Unready.Items()
	return slices.ContainsFunc(reasons, func(f admin.Finding) bool { return f.Code == code })
}

// loseSuccessor does not wait until the master has noticed the loss, which is the harder case.
func loseSuccessor(s *scene) {
	s.successor.Plug(false)
	s.repair = func() { s.successor.Plug(true) }
}

func beginJob(s *scene) {
	s.write("job", "")
	s.master.Do("systemctl", "start", "--no-block", "backup.service")
	s.await("an instance that has recorded the job", func() bool {
		jobs, _ := s.master.Run("sh", "-c", "find /var/lib/interlok-ha -name jobs -exec cat {} +")
		return strings.Contains(jobs, `["backup.service"]`)
	})
}

func loseDuringJob(s *scene) {
	s.await("the wait for the job", func() bool { return s.exists("stopping") || isUnready(s, s.master, "job") })
	if !s.exists("stopping") {
		loseSuccessor(s)
		s.remove("job")
	}
}

func loseDuringStop(s *scene) {
	s.await("the stop of the service", func() bool { return s.exists("stopping") })
	loseSuccessor(s)
	s.remove("slow-stop")
}

// handoverPatience is how long the test waits for a stop or a start that may never come. It exceeds the stop timeout.
const handoverPatience = 20 * time.Second

// playHandover runs one cell, and returns the service's fate and for how long it was down.
func playHandover(t *testing.T, h handover, state successorState) (fate, time.Duration) {
	s := newScene(t, state.hasJobs, h.settings)
	if h.name != "failback" { // A failback must not begin before the successor is in its state.
		endMaintenance(s)
	}
	if state.before != nil {
		state.before(s)
	}

	answer := make(chan error, 1)
	if h.order != nil {
		s.background.Go(func() { answer <- h.order(s) })
	} else {
		h.cause(s)
	}
	if state.during != nil {
		state.during(s)
	}

	if h.order == nil {
		return observeFate(s, handoverPatience)
	}

	s.await("an answer or a stop", func() bool { return len(answer) > 0 || len(s.events()) > 0 })
	got, downtime := observeFate(s, sceneLease)
	s.await("the answer", func() bool { return len(answer) > 0 })

	mustFail := got == stays || got == returns
	if err := <-answer; (err != nil) != mustFail {
		t.Errorf("the service %s, and the command returns %v; want an error: %v", got, err, mustFail)
	}
	return got, downtime
}

func endMaintenance(s *scene) {
	_, err := s.master.api.Maintenance(s.t.Context(), 0)
	s.check(err)
}

// observeFate waits for the stop of the service for at most the given time, and then for its next start.
func observeFate(s *scene, patience time.Duration) (fate, time.Duration) {
	if !s.hasEventsWithin(1, patience) {
		s.await("a master whose service works on", func() bool {
			status := s.status(s.master)
			return status.Instance.State == admin.StateMaster && status.Workload.State == "running"
		})
		if events := s.events(); len(events) > 0 || isUnready(s, s.master, "drained") {
			s.t.Errorf("the master is drained, or its service has noted %v; want neither", events)
		}
		return stays, 0
	}

	needsRepair := !s.hasEventsWithin(2, handoverPatience)
	if needsRepair {
		s.repair()
		s.await("a start after the repair", func() bool { return len(s.events()) >= 2 })
	}

	events := s.events()
	stop, start := events[0], events[1]
	if !stop.is("stop", s.master) || start.what != "start" {
		s.t.Fatalf("the service has noted %v, want a stop on the master and then a start", events)
	}

	switch downtime := start.at.Sub(stop.at); {
	case needsRepair:
		return isDown, downtime
	case start.is("start", s.master):
		return returns, downtime
	case downtime > sceneLease:
		return pauses, downtime
	case s.exists("job"):
		return noWait, downtime
	default:
		return moves, downtime
	}
}

// TestHandovers logs each cell's downtime. Without -full it runs only the switchovers that need no booted machines.
func TestHandovers(t *testing.T) {
	system.Test(t)
	t.Parallel()

	// The cells mostly wait, so more of them run at once than -parallel permits for tests that boot machines.
	slots := make(chan struct{}, 8)
	var cells sync.WaitGroup
	defer cells.Wait()

	for column, h := range handovers {
		for _, state := range successorStates {
			if isSlow := column > 0 || state.hasJobs; isSlow && !lab.Full() {
				continue
			}

			slots <- struct{}{}
			cells.Go(func() {
				defer func() { <-slots }()
				t.Run(h.name+"/"+state.name, func(t *testing.T) {
					got, downtime := playHandover(t, h, state)
					t.Logf("%s: %s, down for %v", t.Name(), got, downtime.Round(time.Millisecond))
					if want := state.fates[column]; got != want {
						t.Errorf("the service's fate is %q, want %q", got, want)
					}
				})
			})
		}
	}
}

const handoversIntroduction = "# Handovers compared\n\n" +
	"The table shows what each kind of handover does in a cluster of a master, one slave and a witness. A " +
	"[test](../../test/units/handovers_linux_test.go) checks each cell.\n"

const handoversLegend = "\nIf the master's machine dies, the service pauses for about the length of a " +
	"[lease](../setup.md#the-lease). A bold cell marks a handover that can pause the service for longer.\n\n" +
	"- In the table, \"stays\" means that the service is never stopped. \"Returns\" means that it is stopped, and " +
	"then starts again on the former master. In both cases the commands `switchover` and `drain` fail, and the " +
	"instance does not stay drained.\n" +
	"- `switchover` and `drain` succeed once the service has worked on the successor (the next master) for five " +
	"seconds. If the service fails later, it cannot move back to a drained machine until you run `resume`.\n" +
	"- \"Down\" means that the service runs nowhere until the successor is able to run it. To avoid that outage, run " +
	"`drain` before you stop an instance. If the service is down because the successor's cache is minutes behind, " +
	"start the former master again. That instance soon runs the service.\n" +
	"- A *silent* successor sends heartbeats, but cannot reach the master's cache.\n" +
	"- A handover normally waits for the running jobs of systemd timers. The table calls this the wait for jobs.\n" +
	"- In the last column, the master is [not ready](problems.md#why-an-instance-is-not-ready) because it has lost " +
	"its floating address. Such a master skips the wait for jobs.\n"

func TestReferenceOfHandovers(t *testing.T) {
	headings := []string{"the successor is"}
	for _, h := range handovers {
		headings = append(headings, h.name)
	}

	page := handoversIntroduction + manual.Header(headings...)
	for _, state := range successorStates {
		cells := []string{state.name}
		for _, f := range state.fates {
			cells = append(cells, string(f))
		}
		page += manual.Row(cells...)
	}
	manual.Generated(t, "docs/reference/handovers.md", page+handoversLegend)
}
