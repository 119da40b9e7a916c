//go:build linux

package netns

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// outageTolerance is less than the lease and the timeout of a check, so that a record which omits either one fails.
const outageTolerance = 2500 * time.Millisecond

// TestOutageIsWhatAClientSees compares the history and the metrics with a client that probes the service.
func TestOutageIsWhatAClientSees(t *testing.T) {
	t.Parallel()
	for name, disturb := range map[string]func(*probedCluster){
		"kill":           (*probedCluster).kill,
		"freeze":         (*probedCluster).freeze,
		"hang":           (*probedCluster).hang,
		"slow successor": (*probedCluster).killBeforeSlowSuccessor,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProbedCluster(t)
			historyBefore := p.outageInHistory()
			metricBefore := map[*lab.Instance]time.Duration{
				p.master:  p.outageInMetrics(p.master),
				p.witness: p.outageInMetrics(p.witness),
			}

			disturb(p)
			p.awaitService(p.slave)

			want := time.Duration(p.longestOutage.Load())
			history := p.outageInHistory() - historyBefore
			metric := p.outageInMetrics(p.observer) - metricBefore[p.observer]
			t.Logf("client %v, history %v, metric %v", want, history, metric)
			if max((history-want).Abs(), (metric-want).Abs()) > outageTolerance {
				t.Errorf("the history has %v and the metric %v, want the client's %v", history, metric, want)
			}
		})
	}
}

// probedCluster runs a service that answers with the name of its instance, and a client that probes it.
type probedCluster struct {
	t       *testing.T
	network *network
	cluster *lab.Cluster
	socket  string // The service listens here on every machine.

	master, slave, witness *lab.Instance
	observer               *lab.Instance // The test reads the metrics of this instance.

	lastAnswer    atomic.Value
	longestOutage atomic.Int64
}

func newProbedCluster(t *testing.T) *probedCluster {
	p := &probedCluster{t: t, network: newNetwork(t, 3), socket: filepath.Join(system.SocketDir(t), "web")}
	p.cluster = lab.New(t, "failover.delay=200", "failover.retries=20", "failover.quorum=2")

	var client sync.WaitGroup
	client.Go(p.probe)
	t.Cleanup(client.Wait)

	p.master = p.startCandidate(1)
	p.slave = p.startCandidate(2)
	p.witness = p.network.start(p.cluster, 3, "failover.candidate=false")
	p.observer = p.witness
	if p.cluster.Settled(3*soon, p.master, p.slave) == p.slave {
		p.master, p.slave = p.slave, p.master
	}

	p.awaitService(p.master)
	for _, i := range []*lab.Instance{p.slave, p.witness} {
		i.WaitStatus("it votes and is in sync", 3*soon, func(s admin.Status) bool {
			return s.Votes.Agreed && len(s.Cache.InSync) > 0
		})
	}
	return p
}

func (p *probedCluster) startCandidate(i int) *lab.Instance {
	self, err := os.Executable()
	if err != nil {
		p.t.Fatal(err)
	}

	name := fmt.Sprint("n", i)
	return p.cluster.Run(lab.Run{
		Name:      name,
		Command:   []string{self, "probed-service", p.socket, name},
		Interface: "eth0",
		Prefix:    []string{"ip", "netns", "exec", p.network.space(i)},
		Set: []string{
			"failover.health.command=" + self + " probed-check " + p.socket,
			"failover.health.on=master",
			"failover.health.interval=500ms",
			"failover.health.timeout=4s",
			"failover.health.failures=2",
			"failover.workload.stop.timeout=1s",
		},
	})
}

// runProbedCommand acts as the service or its health check and exits, if the arguments say so.
func runProbedCommand(args []string) {
	var err error
	switch {
	case len(args) == 3 && args[0] == "probed-service":
		err = serveName(args[1], args[2])
	case len(args) == 2 && args[0] == "probed-check":
		_, err = getFromSocket(args[1], "/", time.Minute)
	default:
		return
	}

	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serveName(socket, name string) error {
	_ = os.Remove(socket)
	l, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	return http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) }))
}

func getFromSocket(socket, path string, timeout time.Duration) (string, error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	response, err := client.Get("http://localhost" + path)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// probe records the longest time between two answers of the service, until the test ends.
func (p *probedCluster) probe() {
	var answered time.Time
	for tick := time.Tick(50 * time.Millisecond); p.t.Context().Err() == nil; <-tick {
		name, err := getFromSocket(p.socket, "/", 300*time.Millisecond)
		if err != nil {
			continue
		}

		if !answered.IsZero() {
			p.longestOutage.Store(max(p.longestOutage.Load(), int64(time.Since(answered))))
		}
		answered = time.Now()
		p.lastAnswer.Store(name)
	}
}

func (p *probedCluster) awaitService(on *lab.Instance) {
	lab.Wait(p.t, "an answer from "+on.Name, 9*soon, func() bool { return p.lastAnswer.Load() == on.Name })
	for _, i := range []*lab.Instance{on, p.observer} {
		i.WaitStatus("the service works", 3*soon, func(s admin.Status) bool {
			return s.Service.State == admin.ServiceWorks && s.Service.Instance == on.Name
		})
	}
}

func (p *probedCluster) kill() {
	p.network.cut(number(p.master))
	p.master.KillHard()
}

// freeze stops the master's machine until the slave works. The master's own record then counts in the history.
func (p *probedCluster) freeze() {
	others := []int{p.master.Keeper(), p.master.MustStatus().Workload.PID}
	p.master.FreezeWith(others...)
	p.awaitService(p.slave)

	for _, pid := range others {
		_ = syscall.Kill(pid, syscall.SIGCONT) // The keeper may have ended the service already.
	}
	p.master.Signal(syscall.SIGCONT)
	p.master.WaitStatus("it is in sync again", 3*soon, func(s admin.Status) bool {
		return s.Cache.Copy != nil && s.Cache.Copy.InStep
	})
}

func (p *probedCluster) hang() {
	p.observer = p.master
	lab.Freeze(p.t, p.master.MustStatus().Workload.PID)
}

func (p *probedCluster) killBeforeSlowSuccessor() {
	p.network.slow(number(p.slave), "2mbit")
	fill(p.t, p.cluster, p.master)
	lab.Wait(p.t, "a whole copy", 2*soon, func() bool { return held(p.t, p.cluster, p.witness) == entries })
	p.kill()

	for _, i := range []*lab.Instance{p.slave, p.witness} {
		s := i.WaitStatus("an alarm about the copy", 3*soon, func(s admin.Status) bool {
			return strings.Contains(fmt.Sprint(s.Alarms), "is still copying the cache")
		})
		if strings.Contains(fmt.Sprint(s.Alarms), " port ") {
			p.t.Errorf("the alarms of %s are %q, want none about a port", i.Name, s.Alarms)
		}
	}
	p.network.slow(number(p.slave), "80mbit")
}

func (p *probedCluster) outageInHistory() (sum time.Duration) {
	h, err := adminclient.New(p.cluster.Socket(p.witness.Name)).History(p.t.Context())
	if err != nil {
		p.t.Fatal(err)
	}
	for _, term := range h.Terms {
		sum += time.Duration(term.IdleMs+max(0, term.GapMs)) * time.Millisecond
	}
	return sum
}

func (p *probedCluster) outageInMetrics(i *lab.Instance) time.Duration {
	text, err := getFromSocket(p.cluster.Socket(i.Name), "/metrics", soon)
	if err != nil {
		p.t.Fatal(err)
	}

	var seconds float64
	_, value, _ := strings.Cut(text, "\ninterlok_ha_outage_seconds_total ")
	if _, err := fmt.Sscan(value, &seconds); err != nil {
		p.t.Fatalf("read the outages in the metrics of %s: %v", i.Name, err)
	}
	return time.Duration(seconds * float64(time.Second))
}
