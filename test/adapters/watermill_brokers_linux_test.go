package adapters

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
)

// This file takes each row of the guide's table of Watermill's brokers through a dead machine.

// brokerRow matches a row of that table. Its groups are the broker, and the first of the settings.
var brokerRow = regexp.MustCompile("(?m)^\\| (\\w+) \\| watermill-[^|]+\\|[^`]*`([^`]+)`")

func TestDeliverSurvivesADeadMachineOnEachBroker(t *testing.T) {
	onlyAtNight(t)
	rows := brokerRow.FindAllStringSubmatch(string(must(os.ReadFile("../../docs/brokers.md"))), -1)
	if len(rows) != 3 {
		t.Fatalf("the guide's brokers are %q, want three", rows)
	}

	program := buildMill(t, "v1.11.0")
	for _, row := range rows {
		broker, setting := row[1], row[2]
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			s := newMill(t, program, broker, startBroker(t, broker, setting))
			dead := s.loseMachineDuringAnOrder()

			wantWarnings := 1
			if broker == "RabbitMQ" { // Deliver sees that these settings are right.
				wantWarnings = 0
			}
			if got := dead.Count(setting) + dead.Count("amqp091-go"); got != wantWarnings {
				t.Errorf("warnings about %s or amqp091-go = %d, want %d", setting, got, wantWarnings)
			}
		})
	}
}

func TestDeliverWarnsOfTheOldClientOfRabbitMQ(t *testing.T) {
	onlyAtNight(t)
	s := newMill(t, buildMill(t, "v1.10.0"), "RabbitMQ", startRabbitMQ(t))
	s.cluster.Settled(patience).WaitLog("amqp091-go 1.10", 1, patience)
}

// buildMill compiles testdata/mill with a version of amqp091-go. It adds Kafka's libraries to a copy of go.mod, so that
// the other tests need not download them.
func buildMill(t *testing.T, amqpVersion string) string {
	dir := t.TempDir()
	command(t, exec.Command("cp", "go.mod", "go.sum", dir))

	modfile := "-modfile=" + filepath.Join(dir, "go.mod")
	goTool := func(args ...string) {
		cmd := exec.Command("go", args...)
		cmd.Env = append(os.Environ(), "GOWORK=off")
		command(t, cmd)
	}
	goTool("mod", "edit", modfile,
		"-require=github.com/ThreeDotsLabs/watermill-kafka/v3@v3.0.6",
		"-require=github.com/IBM/sarama@v1.63.0",
		"-require=github.com/rabbitmq/amqp091-go@"+amqpVersion)
	goTool("build", modfile, "-mod=mod", "-o", dir, "./testdata/mill")
	return filepath.Join(dir, "mill")
}

// startBroker returns the address of a new broker. The URL of PostgreSQL gets the guide's setting as its query.
func startBroker(t *testing.T, broker, setting string) string {
	switch broker {
	case "RabbitMQ":
		return startRabbitMQ(t)
	case "Kafka":
		return startKafka(t, 1, false).addresses[0]
	default:
		pid := os.Getpid() // The port is fixed, so each run needs an address of its own.
		return witnesstest.Postgres(t, fmt.Sprintf("127.54.%d.%d", byte(pid>>8), byte(pid))).URL + "?" + setting
	}
}

// mill is a shop whose service is testdata/mill.
type mill struct{ *shop }

// newMill returns when the service has shipped its first order.
func newMill(t *testing.T, program, broker, url string) mill {
	s := mill{&shop{t: t, carrier: newCarrier(t)}}
	s.source = source{command: []string{program}, env: []string{"BROKER=" + broker, "BROKER_URL=" + url}}
	s.publish(1)

	s.cluster = lab.New(t, "failover.delay=400", "failover.retries=10", "failover.quorum=2")
	s.start("a", "b", "c")
	s.awaitGreen()
	lab.Wait(t, "the first order", patience, func() bool { return len(s.carrier.received()) == 1 })
	return s
}

// publish places n orders.
func (s mill) publish(n int) {
	cmd := exec.Command(s.source.command[0])
	cmd.Env = append(os.Environ(), s.source.env...)
	for range n {
		order := fmt.Sprint(plain, "-", s.placed.Add(1))
		s.carrier.expect(order, func() {})
		cmd.Args = append(cmd.Args, order)
	}
	command(s.t, cmd)
}

// loseMachineDuringAnOrder checks that the successor ships that order, and those that arrive in the meantime. At most
// one of Kafka's partitions has a commit by then. It returns the dead master.
func (s mill) loseMachineDuringAnOrder() *lab.Instance {
	caught := make(chan string, 1)
	s.carrier.mu.Lock()
	s.carrier.trap = func(order string) {
		caught <- order
		<-s.t.Context().Done()
	}
	s.carrier.mu.Unlock()

	s.publish(1)
	lab.Wait(s.t, "the second order", patience, func() bool { return len(caught) > 0 })
	interrupted := <-caught

	master := s.cluster.Settled(patience)
	s.cutPower(master)
	began := time.Now()

	s.publish(9)
	lab.Wait(s.t, "the successor ships all orders", 2*patience, func() bool {
		received := s.carrier.received()
		return len(received) == int(s.placed.Load()) && len(received[interrupted]) > 1
	})
	s.t.Logf("all orders were shipped after %.0f s", time.Since(began).Seconds())
	s.judge("after the loss of a machine")
	return master
}

// cutPower ends all processes of an instance, but leaves their TCP connections open and silent. After a plain kill the
// kernel would close them, and after a freeze it would answer the broker's keepalive probes.
func (s mill) cutPower(i *lab.Instance) {
	others := s.processesOf(i)
	i.FreezeWith(others...)

	silenced := 0
	for _, pid := range others {
		silenced += silenceConnections(s.t, pid)
	}
	if silenced < 2 {
		s.t.Fatalf("silenced connections = %d, want at least those to the broker and the carrier", silenced)
	}

	for _, pid := range others {
		_ = unix.Kill(pid, unix.SIGKILL) // It may have ended with its parent.
	}
	i.KillHard()
}

// silenceConnections keeps the TCP sockets of a process open until the test ends, and lets them drop each packet that
// arrives. It returns their number.
func silenceConnections(t *testing.T, pid int) (n int) {
	process := must(unix.PidfdOpen(pid, 0))
	defer unix.Close(process)

	dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	for _, entry := range must(os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))) {
		fd, err := unix.PidfdGetfd(process, must(strconv.Atoi(entry.Name())), 0)
		check(t, err)

		protocol, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PROTOCOL)
		if err != nil || protocol != unix.IPPROTO_TCP {
			check(t, unix.Close(fd))
			continue
		}

		t.Cleanup(func() { _ = unix.Close(fd) })
		check(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0))
		check(t, unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll))
		n++
	}
	return n
}
