//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	ha "github.com/interlok-ha/interlok-ha/node"

	"github.com/interlok-ha/interlok-ha/test/bench/failover/stamp"
)

// interlok is interlok-ha, built from this tree: with a command that stamps, so
// that its times include the start of that command; or, as a library, with a
// function that does.
type interlok struct {
	delay   time.Duration
	retries int
	library bool
	asInit  bool // whether it has a key, a quorum, peers and commits on disk, as after `interlok-ha init`

	// database is true if the last node runs etcd as a witness database, in place of an instance. It needs asInit.
	database bool
	// deliveries is how many deliveries the command keeps in progress. With 0 it only stamps.
	deliveries int
	// program is the path of another build of interlok-ha. If it is empty, the build of this tree runs.
	program string
}

// instances returns how many nodes run an instance.
func (p interlok) instances() int {
	if p.database {
		return nodes - 1
	}
	return nodes
}

func (p interlok) missing() string {
	if p.database {
		return etcd{}.missing()
	}
	return ""
}

func (interlok) version() string {
	out, err := exec.Command("git", "describe", "--always", "--dirty", "--abbrev=8").Output()
	if err != nil {
		return "unknown commit"
	}
	return strings.TrimSpace(string(out))
}

func (p interlok) start(c *cluster) error {
	var peers []string
	for i := 1; i <= p.instances(); i++ {
		peers = append(peers, addr(i))
	}

	var witness string
	if p.database {
		server := fmt.Sprintf("%s:%d", addr(nodes), etcdPort)
		witness = "etcd://" + server + "/witness"
		err := c.start(nodes, "etcd", "etcd", "--data-dir", filepath.Join(c.dir, "etcd"),
			"--listen-client-urls", "http://"+server, "--advertise-client-urls", "http://"+server)
		if err != nil {
			return err
		}
	}

	for i := 1; i <= p.instances(); i++ {
		set := []string{
			"failover.name=" + name(i),
			"failover.cluster=" + clusterName,
			"failover.interface=eth0",
			"failover.state.dir=" + filepath.Join(c.dir, "state", name(i)),
			fmt.Sprintf("failover.delay=%d", p.delay.Milliseconds()),
			fmt.Sprintf("failover.retries=%d", p.retries),
		}
		if p.asInit {
			set = append(set, "failover.key="+strings.Repeat("bench", 9)[:42]+"A=", "failover.quorum=2",
				"failover.peers="+strings.Join(peers, ";"),
				"failover.cache.bind=:2711", "failover.cache.commit=disk")
		}
		if p.database {
			set = append(set, "failover.witness="+witness)
		}
		var err error
		if p.library {
			err = c.role(i, roleLibrary, set...)
		} else {
			args := []string{cmp.Or(p.program, c.ours), "run", "--log-format", "json"}
			for _, kv := range set {
				args = append(args, "--set", kv)
			}
			err = c.start(i, "interlok-ha", append(append(args, "--"), p.command(c, i)...)...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// command returns the service of a node.
func (p interlok) command(c *cluster, node int) []string {
	if p.deliveries > 0 {
		return []string{c.self, roleVerb, roleDeliver, c.dir, fmt.Sprint(node), fmt.Sprint(p.deliveries)}
	}
	return []string{c.actor, journalOf(c.dir, node)}
}

const clusterName = "bench"

func name(node int) string { return fmt.Sprintf("n%d", node) }

// ready asks the instances: a master that has all slaves in sync, and slaves
// that hear everybody.
func (p interlok) ready(c *cluster) bool {
	masters := 0
	others := p.instances() - 1
	for i := 1; i <= p.instances(); i++ {
		s, err := status(c, i)
		if err != nil || len(s.Peers) != others || s.Master == nil {
			return false
		}
		if p.database && (s.Votes == nil || s.Votes.Heard < nodes) {
			return false
		}
		if s.Instance.State == admin.StateMaster {
			masters++
			if s.Cache == nil || len(s.Cache.InSync) != others {
				return false
			}
		}
	}
	return masters == 1
}

// status asks one instance.
func status(c *cluster, node int) (admin.Status, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return adminclient.New(filepath.Join(c.dir, "run", "interlok-ha", clusterName, name(node)+".sock")).Status(ctx)
}

// beat is when another instance heard it last.
func (p interlok) beat(c *cluster, node int) (at time.Duration, ok bool) {
	s, err := status(c, node%p.instances()+1)
	if err != nil {
		return 0, false
	}
	for _, other := range s.Peers {
		if other.Name == name(node) {
			return boottime.Now() - time.Duration(other.LastContactMs)*time.Millisecond, true
		}
	}
	return 0, false
}

func (p interlok) holders(c *cluster, node int) []int {
	if p.library {
		return []int{c.pid[node][roleLibrary]}
	}
	return []int{c.pid[node]["interlok-ha"]}
}

// library takes part in this process, and stamps while it is master.
func library(dir string, node int, set []string) error {
	s, err := stamp.Open(journalOf(dir, node))
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	log := zerolog.New(os.Stderr).With().Timestamp().Logger()
	cfg := ha.Config{Set: set, Environ: os.Environ(), Keeper: true, Log: log}
	return ha.Run(ctx, cfg, func(ctx context.Context, _ *ha.Master) error {
		acting := make(chan bool, 1)
		acting <- true
		context.AfterFunc(ctx, func() { close(acting) })
		s.Follow(acting)
		return nil
	})
}

// makeRun makes the folder of the instances' sockets.
func makeRun(dir string) error { return os.MkdirAll(filepath.Join(dir, "run"), 0o700) }
