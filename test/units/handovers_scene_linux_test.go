package units

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

// This file has the cluster in which one cell of the table of handovers runs.

// sceneLease is the lease that sceneSettings have.
const sceneLease = 3 * time.Second

var sceneSettings = []string{
	"failover.delay=200", "failover.retries=15", "failover.quorum=2", "failover.cache.commit=disk",
	"failover.cache.bind=:2711", "failover.cache.replicate.asynchronously=false",
}

// notingService is a script that notes its starts and stops in the file "events" beside it. Its argument is the name of
// its machine. Its stop lasts for as long as the file "slow-stop" exists.
const notingService = `cd "${0%/*}"; name=$1
note() { echo "$1 $name $(date +%s%N)" >>events; }
trap ': >stopping; while [ -e slow-stop ]; do sleep 0.05; done; note stop; exit 0' TERM
note start
sleep 3600 & wait
`

// member is an instance on its machine.
type member struct {
	*machine.Machine
	api  *adminclient.Client
	stop func() // stop begins an orderly stop of the instance.
}

// scene is a master, its only successor and a witness.
type scene struct {
	t                          *testing.T
	master, successor, witness member
	dir                        string // The services share this folder with the test.

	repair     func()         // repair makes the successor fit again.
	background sync.WaitGroup // These goroutines end with the test's context.
}

// newScene starts a cluster in which the successor is in sync. The candidates get the given settings. The cluster is in
// maintenance, which holds a failback back. Its machines boot only if the service has jobs, because that is slow.
func newScene(t *testing.T, hasJobs bool, settings []string) *scene {
	s := &scene{t: t, repair: func() {}}
	if hasJobs {
		s.startUnits(settings)
	} else {
		s.startCommands(settings)
	}
	t.Cleanup(s.background.Wait)

	s.await("a service that works", func() bool { return len(s.events()) > 0 })
	s.await("maintenance", func() bool {
		_, err := s.master.api.Maintenance(t.Context(), time.Hour)
		return err == nil
	})
	s.await("the first machine as master", func() bool {
		if s.status(s.successor).Instance.State == admin.StateMaster {
			_, _ = s.successor.api.HandOver(t.Context(), "", soon) // It is refused until that machine is ready.
		}
		return s.status(s.master).Instance.State == admin.StateMaster
	})
	s.await("a healthy cluster", func() bool {
		status := s.status(s.master)
		isInSync := status.Cache != nil && len(status.Cache.InSync) == 2
		hasAllVotes := !isUnready(s, s.witness, "joining")
		isReady := status.Instance.Unready == "" && s.status(s.successor).Instance.Unready == ""
		return isInSync && hasAllVotes && isReady && s.lastEvent().is("start", s.master)
	})

	s.remove("events")
	s.remove("stopping")
	return s
}

func (s *scene) members() []*member { return []*member{&s.master, &s.successor, &s.witness} }

// settingsOf returns the settings of a member. dir is the shared folder, as that member sees it.
func (s *scene) settingsOf(m *member, dir string, ofCandidates []string) []string {
	if m == &s.witness {
		return append(slices.Clone(sceneSettings), "failover.candidate=false")
	}

	position := "2"
	if m == &s.successor {
		position = "1"
	}
	return slices.Concat(sceneSettings, ofCandidates, []string{
		"failover.slave.position=" + position,
		"failover.health.command=/bin/test ! -e " + filepath.Join(dir, "sick-"+m.Name()),
		"failover.health.interval=500",
	})
}

// frontCard adds the interface for a floating address. It loses its carrier when front1 goes down.
const frontCard = `ip link add front0 type veth peer name front1; ip link set front0 up; ip link set front1 up`

// startCommands runs the instances in the networks of machines that stay off.
func (s *scene) startCommands(settings []string) {
	network := machine.New(s.t, 3)
	c := lab.New(s.t)
	s.dir = c.Dir
	s.write("service", notingService)

	for i, m := range s.members() {
		m.Machine = network.Machines[i]
		s.configure(*m, "ip link set lo up; ip link set eth0 up; ip addr add "+m.Addr()+"/24 dev eth0; "+
			"ip route add 224.0.0.0/4 dev eth0; "+frontCard)

		run := lab.Run{Name: m.Name(), Set: s.settingsOf(m, s.dir, settings), Prefix: m.InNetwork(), Interface: "eth0"}
		if m != &s.witness {
			run.Command = []string{"sh", filepath.Join(s.dir, "service"), m.Name()}
		}

		instance := c.Run(run)
		m.api = adminclient.New(c.Socket(m.Name()))
		m.stop = func() { instance.Signal(syscall.SIGTERM) }
	}
}

// startUnits boots the machines. The service has a timer, whose job runs for as long as the file "job" exists.
func (s *scene) startUnits(settings []string) {
	c := newCluster(s.t, 3)
	settings = append(slices.Clone(settings), "failover.workload.unit=web.service;backup.timer")

	c.each(func(host *machine.Machine) {
		m := s.members()[host.Number-1]
		m.Machine = host
		m.api = adminclient.New(m.Path("/run/interlok-ha/orders/" + m.Name() + ".sock"))
		m.stop = func() { m.Do("systemctl", "stop", "--no-block", "interlok-ha") }

		s.configure(*m, frontCard)
		m.Write(settingsFile, "failover.cluster=orders\nfailover.key.file=key\nfailover.interface=eth0\n"+
			strings.Join(s.settingsOf(m, machine.Shared, settings), "\n")+"\n")
		if m == &s.witness {
			return
		}

		m.Write(unitFolder+"web.service", "[Service]\nKillMode=mixed\n"+
			"ExecStartPre=/bin/test ! -e /srv/shared/broken-%H\nExecStart=/bin/sh /srv/shared/service %H\n")
		m.Write(unitFolder+"backup.timer", "[Timer]\nOnActiveSec=1y\n")
		m.Write(unitFolder+"backup.service",
			"[Service]\nType=oneshot\nExecStart=/bin/sh -c 'while [ -e /srv/shared/job ]; do sleep 0.2; done'\n")
		m.Do("interlok-ha", "unit", "setup", "web.service", "backup.timer")
	})

	s.dir = s.witness.Path(machine.Shared)
	s.write("service", notingService)
	c.each(func(m *machine.Machine) { m.Do("systemctl", "start", "--no-block", "interlok-ha") })
}

// configure runs a script in a member's network.
func (s *scene) configure(m member, script string) {
	command := m.InNetwork("sh", "-ec", script)
	lab.Do(s.t, "/", command[0], command[1:]...)
}

func (s *scene) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *scene) write(name, text string) {
	s.check(os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644))
}

func (s *scene) remove(name string) { s.check(os.RemoveAll(filepath.Join(s.dir, name))) }

func (s *scene) exists(name string) bool {
	_, err := os.Stat(filepath.Join(s.dir, name))
	return err == nil
}

func (s *scene) await(what string, ok func() bool) {
	s.t.Helper()
	lab.Wait(s.t, what, 2*soon, ok)
}

// status returns the zero value if the instance does not answer.
func (s *scene) status(m member) admin.Status {
	ctx, cancel := context.WithTimeout(s.t.Context(), soon)
	defer cancel()
	status, _ := m.api.Status(ctx)
	return status
}

// put writes an entry that cannot be compressed.
func (s *scene) put(key string, size int) error {
	value := make([]byte, size)
	_, _ = rand.Read(value) // cannot fail
	return s.master.api.CachePut(s.t.Context(), admin.DefaultCache, key, value, false, soon)
}

// serviceEvent is a start or a stop of the service.
type serviceEvent struct {
	what, machine string
	at            time.Time
}

func (e serviceEvent) is(what string, on member) bool {
	return e.what == what && e.machine == on.Name()
}

func (e serviceEvent) String() string { return fmt.Sprint(e.what, " on ", e.machine) }

func (s *scene) events() (events []serviceEvent) {
	text, _ := os.ReadFile(filepath.Join(s.dir, "events")) // The first event creates the file.
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) != 3 { // A signal has ended date.
			s.t.Fatalf("the service has noted %q, want three words", line)
		}

		nanoseconds, err := strconv.ParseInt(words[2], 10, 64)
		s.check(err)
		events = append(events, serviceEvent{words[0], words[1], time.Unix(0, nanoseconds)})
	}
	return events
}

func (s *scene) lastEvent() (last serviceEvent) {
	if events := s.events(); len(events) > 0 {
		last = events[len(events)-1]
	}
	return last
}

// hasEventsWithin reports whether the service has noted so many events before the time has passed.
func (s *scene) hasEventsWithin(count int, patience time.Duration) bool {
	began := time.Now()
	s.await("events", func() bool { return len(s.events()) >= count || time.Since(began) > patience })
	return len(s.events()) >= count
}
