package adapters

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// patience limits each wait. It is less than the 45 s for which a Kafka group waits for a dead member.
const patience = 40 * time.Second

// byDay are the services that every run of the test takes.
var byDay = []string{"Middleware", "Kafka", "Wrap"}

var all = flag.Bool("all", false, "test all services, and not only the most used ones")

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == serviceWord {
		serve(os.Args[2])
		return
	}
	if len(os.Args) == 3 && os.Args[1] == natsWord {
		serveNATS(os.Args[2])
		return
	}
	os.Exit(lab.Main(m, system.Wanted()))
}

// shop is a cluster of three instances that run a service, with the source of its orders and their receiver.
type shop struct {
	t       *testing.T
	cluster *lab.Cluster
	carrier *carrier
	source  source
	placed  atomic.Int32
}

func TestFailures(t *testing.T) {
	system.Test(t)
	for name, open := range map[string]func(*testing.T, *carrier) source{
		"Middleware": middlewareSource,
		"Kafka":      kafkaSource,
		"NATS":       natsSource,
		"Wrap":       wrapSource,
		"gRPC":       grpcSource,
		"Watermill":  watermillSource,
	} {
		if !lab.Full() && !*all && !slices.Contains(byDay, name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &shop{t: t, carrier: newCarrier(t)}
			s.source = open(t, s.carrier)
			s.cluster = lab.New(t, "failover.delay=400", "failover.retries=5", "failover.quorum=2")
			s.start("a", "b", "c")
			s.awaitGreen()
			s.calm()
			s.kill()
			s.freeze()
			s.switchover()
		})
	}
}

func (s *shop) start(names ...string) {
	for _, name := range names {
		env := append([]string{"CARRIER_URL=" + s.carrier.URL}, s.source.env...)
		s.cluster.Run(lab.Run{Name: name, Command: s.source.command, Env: env})
	}
}

// calm shows that a caller's timeout alone repeats nothing that a handler has finished.
func (s *shop) calm() {
	terms := s.cluster.Promotions()
	s.underLoad(s.awaitOrders)
	s.judge("without a failure")
	undisturbed := s.cluster.Promotions() == terms // a busy machine can cause a takeover
	for order, ids := range s.carrier.received() {
		givenUp := strings.HasPrefix(order, abandoned) && !s.source.delivers
		if len(ids) > 1 && undisturbed && !givenUp {
			s.t.Errorf("%s was shipped %d times without a failure", order, len(ids))
		}
	}
}

// kill ends all processes of the master. The master is started again only when its messages are finished.
func (s *shop) kill() {
	var old *lab.Instance
	s.underLoad(func() {
		s.interrupt("kill", func(master *lab.Instance, others []int) {
			old = master
			for _, pid := range others {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
			master.KillHard()
		})
	})
	s.judge("after the kill")
	s.start(old.Name)
	s.awaitGreen()
}

// freeze stops all processes of the master, and lets them go on when there is another one.
func (s *shop) freeze() {
	s.underLoad(func() {
		s.interrupt("freeze", func(master *lab.Instance, others []int) {
			s.cluster.Settled(patience, s.cluster.Others(master)...)
			for _, pid := range others {
				_ = syscall.Kill(pid, syscall.SIGCONT)
			}
			master.Signal(syscall.SIGCONT)
		})
	})
	s.judge("after the freeze")
	s.awaitGreen()
}

// interrupt freezes the master while the carrier has an order that it has not answered, and calls fail with the
// master's other processes. Then it waits until the successor has sent that order again, and some more.
func (s *shop) interrupt(name string, fail func(master *lab.Instance, others []int)) {
	s.awaitOrders()
	order, release := s.carrier.catch(s.t)
	master := s.cluster.Settled(patience)
	others := s.processesOf(master)
	master.FreezeWith(others...)
	began := time.Now()
	release()
	fail(master, others)
	lab.Wait(s.t, order+" is sent again", patience, func() bool { return len(s.carrier.received()[order]) > 1 })
	s.t.Logf("%s: the successor sent %s after %.1f s, with a lease of 2 s", name, order, time.Since(began).Seconds())
	s.awaitOrders()
}

// processesOf returns the keeper and the command of a master.
func (s *shop) processesOf(master *lab.Instance) []int {
	return slices.DeleteFunc(s.cluster.Descendants(), func(pid int) bool {
		env, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		return !bytes.Contains(env, []byte("INTERLOK_HA_INSTANCE="+master.Name+"\x00"))
	})
}

func (s *shop) switchover() {
	before, terms := s.carrier.received(), s.cluster.Promotions()
	s.underLoad(func() {
		s.awaitOrders()
		s.cluster.Do("switchover", "--no-wait", "--socket", s.cluster.Socket(s.cluster.Settled(patience).Name))
		s.awaitOrders()
	})
	onlyPlanned := s.cluster.Promotions() == terms+1 // a busy machine can cause a takeover
	for order, ids := range s.carrier.received() {
		if s.source.delivers && onlyPlanned && len(ids) > max(1, len(before[order])) {
			s.t.Errorf("the switchover has repeated %s", order)
		}
	}
	s.judge("after the switchover")
	s.awaitGreen()
}

// judge compares what the carrier has received with what the cluster reports. No order may be on its way.
func (s *shop) judge(when string) {
	s.t.Helper()
	var inFlight []string
	defer func() {
		if len(inFlight) > 0 {
			s.t.Logf("in flight %s: %q", when, inFlight)
		}
	}()
	// The problem in-flight is reported only after a while, so look for its cause.
	lab.Wait(s.t, "no message is in flight "+when, patience, func() bool {
		inFlight = s.messages("in-flight")
		return len(inFlight) == 0
	})
	received, listed, repeats := s.carrier.received(), s.messages("repeated"), 0
	if len(received) != int(s.placed.Load()) {
		s.t.Errorf("%s, %d of %d orders have arrived", when, len(received), s.placed.Load())
	}
	for order, ids := range received {
		if len(ids) == 1 {
			continue
		}
		repeats++
		id, _, _ := strings.Cut(ids[0], "@") // the Kafka example adds a timestamp, and the other effects their key
		isListed := slices.ContainsFunc(listed, func(l string) bool { return l == id || strings.HasPrefix(l, id+"@") })
		if len(slices.Compact(slices.Clone(ids))) > 1 || !isListed {
			s.t.Errorf("%s, %s has arrived as %q, and the repeated messages are %q", when, order, ids, listed)
		}
	}
	if len(listed) > len(received)/2 {
		s.t.Errorf("%s, %d orders are listed, but only %d were repeated", when, len(listed), repeats)
	}
	s.t.Logf("%s: %d orders, %d repeated, %d listed as repeated", when, len(received), repeats, len(listed))
}

// messages returns the ids of the master's messages in a state.
func (s *shop) messages(state string) (ids []string) {
	s.t.Helper()
	client := adminclient.New(s.cluster.Socket(s.cluster.Settled(patience).Name))
	page, err := client.Messages(s.t.Context(), admin.MessageQuery{State: state, Limit: 1000})
	check(s.t, err)
	for _, m := range page.Messages {
		ids = append(ids, m.ID)
	}
	return ids
}

// awaitGreen waits until no instance reports a problem.
func (s *shop) awaitGreen() {
	s.t.Helper()
	s.cluster.Settled(patience)
	var problems []admin.Finding
	defer func() {
		if len(problems) > 0 {
			s.t.Logf("the problems are %+v", problems)
		}
	}()
	for _, i := range s.cluster.Others(nil) {
		i.WaitStatus("no problem", patience, func(status admin.Status) bool {
			problems = status.Problems
			return len(problems) == 0
		})
	}
}
