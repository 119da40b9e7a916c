//go:build linux

package netns

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// scene is a cluster of three on a network where something goes wrong.
type scene struct {
	*network
	c                    *lab.Cluster
	master, slave, other *lab.Instance
}

// TestEverydayFaults has the faults of ordinary switches, cables and name
// servers. Each function breaks something, waits until that shows, and returns
// who must be master in the end, nil for anyone. That one keeps its term, and
// the cache is everybody's, with what it held before.
func TestEverydayFaults(t *testing.T) {
	t.Parallel()
	const quorum = "failover.quorum=2"
	for _, tt := range []struct {
		name, set string
		prepare   func(*scene)
		fault     func(*scene) *lab.Instance
	}{
		{"port opens late", "", nil, (*scene).portLate},
		{"port opens late, quorum", quorum, nil, (*scene).portLate},
		{"port opens later than that", "failover.alone.wait=0", nil, (*scene).portLater},
		{"multicast stops", "", nil, (*scene).multicastStops},
		{"multicast stops, quorum", quorum, nil, (*scene).multicastStops},
		{"no link between two masters", "", nil, (*scene).linkBroken},
		{"another interface at boot", "", nil, (*scene).interfaceLate},
		{"names late", "failover.peers=node1;node2;node3", (*scene).byName, (*scene).namesLate},
		{"first key", "", nil, (*scene).firstKey},
		{"another key", quorum, nil, (*scene).anotherKey},
		{"cache port closed", "", nil, (*scene).cacheClosed},
		{"link-local group", "failover.group=ff02::2710", nil, func(s *scene) *lab.Instance { return s.master }},
		{"one of two networks", "failover.interface=eth0,eth1", (*scene).twoNetworks, (*scene).oneFails},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := &scene{network: newNetwork(t, 3), c: lab.New(t, append(strings.Fields(tt.set), slow...)...)}
			if tt.prepare != nil {
				tt.prepare(s)
			}
			s.master = s.meet(s.c)
			s.slave, s.other = s.c.Others(s.master)[0], s.c.Others(s.master)[1]
			carried(t, s.c, "before")
			// Without a quorum two instances can claim together at the start, and the winner is promoted again.
			promoted := s.master.Promotions()
			want := tt.fault(s)
			now := s.c.Settled(3 * soon)
			if want != nil && now != want {
				t.Errorf("%s is master, want %s", now.Name, want.Name)
			}
			if now != s.master {
				promoted = 1
			}
			if n := now.Promotions(); n != promoted {
				t.Errorf("%s was promoted %d times, want %d", now.Name, n, promoted)
			}
			carried(t, s.c, "after")
			for _, i := range s.c.Others(nil) {
				s.c.Do("cache", "get", "before", "--instance", i.Name)
			}
		})
	}
}

const alone = "No other instance is heard since the start"

// tells waits until an instance has a problem.
func tells(i *lab.Instance, code string) {
	i.WaitStatus("problem "+code, 3*soon, func(s admin.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p admin.Finding) bool { return p.Code == code })
	})
}

// again stops an instance in order and starts it anew.
func (s *scene) again(i *lab.Instance, set ...string) *lab.Instance {
	s.t.Helper()
	i.Signal(syscall.SIGTERM)
	i.Exit(soon)
	return s.start(s.c, number(i), set...)
}

// portLate: a slave's machine reboots, and its switch port forwards only after a
// while (STP, LACP).
func (s *scene) portLate() *lab.Instance {
	s.cut(number(s.slave))
	s.again(s.slave).WaitLog(alone, 1, soon)
	s.heal(number(s.slave))
	return s.master
}

// portLater: it has taken over by then.
func (s *scene) portLater() *lab.Instance {
	s.cut(number(s.slave))
	s.again(s.slave).WaitState(admin.StateMaster, soon)
	s.heal(number(s.slave))
	return s.master
}

// multicastStops: IGMP snooping without a querier. Then the master's machine dies.
func (s *scene) multicastStops() *lab.Instance {
	for i := 1; i <= 3; i++ {
		s.bridge(i, "mcast_flood", "off")
	}
	left := s.c.Others(s.master)
	for _, i := range left {
		tells(i, admin.ProblemMulticast)
		i.WaitStatus("hears both others", soon, func(st admin.Status) bool {
			return len(st.Peers) == 2 && !slices.ContainsFunc(st.Peers, func(p admin.Peer) bool { return p.State == "silent" })
		})
	}
	s.cut(number(s.master))
	s.master.KillHard()
	return s.c.Settled(3*soon, left...)
}

// linkBroken: two that do not hear each other are masters, when a third comes
// that hears both. Usually the later one stays. The earlier one does if it learns of the greater epoch before the
// third has confirmed it, because it then goes above that epoch.
func (s *scene) linkBroken() *lab.Instance {
	s.other.Signal(syscall.SIGTERM)
	s.other.Exit(soon)
	s.firewall(number(s.master), "ip saddr "+s.addr(number(s.slave))+" drop")
	s.firewall(number(s.slave), "ip saddr "+s.addr(number(s.master))+" drop")
	s.slave.WaitState(admin.StateMaster, soon)
	s.start(s.c, number(s.other))
	stays := s.c.Settled(3 * soon)
	spans := 2
	if stays == s.master { // its command is started again under the new epoch
		spans = 3
	}
	ran := len(s.c.WaitSpans(spans))
	lab.Never(s.t, "a command is started again", 2*time.Second, func() bool { return len(s.c.Spans()) > ran })
	s.open(number(s.master))
	s.open(number(s.slave))
	return stays
}

// interfaceLate: at boot there is only a bridge of containers.
func (s *scene) interfaceLate() *lab.Instance {
	n := number(s.slave)
	s.down(n)
	s.in(s.space(n), "ip", "link", "add", "docker0", "type", "bridge")
	s.in(s.space(n), "ip", "addr", "add", "172.17.0.1/16", "dev", "docker0")
	s.in(s.space(n), "ip", "link", "set", "docker0", "up")
	i := s.again(s.slave, "failover.interface=")
	i.WaitLog(`"interface":"docker0"`, 1, soon)
	i.WaitLog(alone, 1, soon)
	s.up(n)
	return s.master
}

// byName: the peers are given by name, and there is no multicast.
func (s *scene) byName() {
	for i := 1; i <= 3; i++ {
		s.bridge(i, "mcast_flood", "off")
	}
	s.prefix = []string{"sh", "-ec", `mount --bind "$0" /etc/hosts; exec "$@"`, s.hosts(true)}
}

// hosts writes what stands in for a name server.
func (s *scene) hosts(known bool) (file string) {
	names := ""
	for i := 1; i <= 3 && known; i++ {
		names += fmt.Sprintf("%s node%d\n", s.addr(i), i)
	}
	file = filepath.Join(s.c.Dir, "hosts")
	if err := os.WriteFile(file, []byte(names), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return file
}

// namesLate: after a power cut the name server is the last to come back.
func (s *scene) namesLate() *lab.Instance {
	for _, i := range s.c.Others(nil) {
		i.KillHard()
	}
	s.hosts(false)
	for i := 1; i <= 3; i++ {
		s.start(s.c, i)
	}
	for _, i := range s.c.Others(nil) {
		tells(i, admin.ProblemUnresolved)
		i.WaitLog(alone, 1, soon)
	}
	s.hosts(true)
	s.c.Settled(3 * soon)
	carried(s.t, s.c, "before") // a power cut leaves nothing
	return nil
}

// key writes the key file that an instance gets at its next start.
func (s *scene) key(i *lab.Instance, words ...string) (setting string) {
	file := filepath.Join(s.c.Dir, "key-"+i.Name)
	if err := os.WriteFile(file, []byte(strings.Join(words, "\n")), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return "failover.key.file=" + file
}

// firstKey: a key is introduced, one instance at a time.
func (s *scene) firstKey() *lab.Instance {
	key := strings.TrimSpace(s.c.Do("keygen"))
	for _, i := range s.c.Others(nil) {
		s.again(i, s.key(i, "none", key))
		s.c.Settled(2 * soon)
	}
	for n, words := range [][]string{{key, "none"}, {key}} {
		for _, i := range s.c.Others(nil) {
			s.key(i, words...)
			i.Signal(syscall.SIGHUP)
			i.WaitLog("Reloaded the keys", n+1, soon)
		}
	}
	for _, i := range s.c.Others(nil) {
		i.WaitStatus("authenticated", soon, func(st admin.Status) bool { return st.Settings.Authenticated })
	}
	s.c.NoOverlap()
	return nil
}

// anotherKey: one instance has a key that the others have not, until that is seen.
func (s *scene) anotherKey() *lab.Instance {
	i := s.again(s.slave, s.key(s.slave, strings.TrimSpace(s.c.Do("keygen"))))
	for _, each := range s.c.Others(nil) {
		tells(each, admin.ProblemKey)
	}
	s.key(i, "none")
	i.Signal(syscall.SIGHUP)
	return s.master
}

// cacheClosed: a firewall lets the heartbeats through, and nothing else.
func (s *scene) cacheClosed() *lab.Instance {
	s.firewall(number(s.master), "meta l4proto tcp drop")
	tells(s.master, admin.ProblemCacheUnreachable)
	tells(s.slave, admin.ProblemCacheUnreachable)
	s.open(number(s.master))
	return s.master
}

// twoNetworks gives each node a second card, on a switch of its own.
func (s *scene) twoNetworks() {
	s.in(s.hub(), system.Bridge("br1")...)
	for i := 1; i <= 3; i++ {
		s.in(s.hub(), system.Cable("br1", s.port(i)+"b", s.space(i), "eth1")...)
		s.in(s.space(i), "ip", "addr", "add", second+s.addr(i)[len(subnet):]+"/24", "dev", "eth1")
		s.in(s.space(i), "ip", "link", "set", "eth1", "up")
	}
}

const second = "10.231.8"

// oneFails: the first network is gone.
func (s *scene) oneFails() *lab.Instance {
	for i := 1; i <= 3; i++ {
		s.cut(i)
	}
	for _, i := range s.c.Others(s.master) {
		i.WaitStatus("hears the master by the other network", soon, func(st admin.Status) bool {
			return st.Master != nil && strings.HasPrefix(st.Master.Address, second)
		})
	}
	return s.master
}
