package commit

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
)

// patience is the limit for what has to happen at all, even on a busy machine.
const patience = 2 * time.Minute

// setUp describes a cluster.
type setUp struct {
	name     string
	copies   int // number of instances that keep a copy of the cache
	quorum   int
	database bool // PostgreSQL has a vote
	noCopy   bool // a further instance has a vote, but no copy
	memory   bool // commits in memory; otherwise the default of package ha applies

	// firstProgram runs on the first host in place of this build, unless it is empty.
	firstProgram string
}

// cluster is a running set-up. One goroutine uses it.
type cluster struct {
	setUp
	t        *testing.T
	dir      string // has the logs
	network  *network
	machines []*machine // those with a copy come first
	split    []link     // the links that are cut
	frozen   map[*machine]bool
	story    *os.File // lists the faults with their times
}

// newCluster starts the instances, and waits until all are in sync.
func newCluster(t *testing.T, s setUp) *cluster {
	dir, err := os.MkdirTemp("", "ilha-commit-"+s.name+"-")
	must(t, err)
	c := &cluster{setUp: s, t: t, dir: dir, frozen: map[*machine]bool{}}
	c.story, err = os.Create(filepath.Join(dir, "faults.log"))
	must(t, err)
	t.Cleanup(func() {
		_ = c.story.Close()
		if t.Failed() {
			t.Logf("seed %d; the logs are in %s", *seed, dir)
		} else {
			_ = os.RemoveAll(dir)
		}
	})
	hosts := s.copies
	if s.database || s.noCopy {
		hosts++
	}
	c.network = newNetwork(t, hosts)
	set := []string{
		"failover.interface=eth0",
		"failover.key=none",
		"failover.retries=8",
		fmt.Sprint("failover.delay=", lease.Milliseconds()/8),
		fmt.Sprint("failover.quorum=", s.quorum),
	}
	if s.memory {
		set = append(set, "failover.cache.commit=memory")
	}
	if s.database {
		server := witnesstest.Postgres(t, c.network.addr(s.copies), c.network.inside(s.copies)...)
		set = append(set, "failover.witness="+server.URL)
	}
	for host := range s.copies {
		c.machines = append(c.machines, newMachine(c, host, set))
	}
	if s.noCopy {
		set = append(set, "failover.cache.copy=false", "failover.candidate=false")
		c.machines = append(c.machines, newMachine(c, s.copies, set))
	}
	c.awaitWhole()
	return c
}

func (c *cluster) note(format string, args ...any) {
	fmt.Fprintln(c.story, time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// startAll starts the instances that are down.
func (c *cluster) startAll() {
	for _, m := range c.machines {
		if !m.up() {
			c.note("start %s", m.name)
			delete(c.frozen, m)
			m.start()
		}
	}
}

// heal ends all faults.
func (c *cluster) heal() {
	c.note("heal")
	c.split = nil
	c.network.cut(nil)
	for m := range c.frozen {
		m.signal(syscall.SIGCONT)
	}
	clear(c.frozen)
	c.startAll()
}

// master returns the running master with the highest epoch and its status, or nil.
func (c *cluster) master() (master *machine, status admin.Status) {
	for _, m := range c.machines {
		if !m.up() || c.frozen[m] {
			continue
		}
		if s := m.status(); s.Instance.State == admin.StateMaster && s.Instance.Epoch > status.Instance.Epoch {
			master, status = m, s
		}
	}
	return master, status
}

// await waits until a healed cluster has a master for which ok is true.
func (c *cluster) await(what string, ok func(*machine, admin.Status) bool) {
	c.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(lease / 8) {
		c.startAll()
		if m, s := c.master(); m != nil && ok(m, s) {
			return
		}
	}
	for _, m := range c.machines {
		status, _ := json.Marshal(m.status())
		c.note("status of %s: %s", m.name, status)
	}
	c.t.Fatalf("waited %v for %s", patience, what)
}

// whole reports whether all seats of the voters are taken, all copies are in sync and count for commits, and no vote is
// borrowed.
func (c *cluster) whole(master admin.Status) bool {
	voters := master.Votes.Agreed && master.Votes.Heard >= 2*c.quorum-1
	durable := c.memory || master.Cache.Commit == "disk"
	troubled := slices.ContainsFunc(master.Problems, func(f admin.Finding) bool {
		return f.Code == admin.ProblemCommit
	})
	inSync := len(master.Cache.InSync) >= c.copies-1
	return voters && inSync && durable && !troubled
}

func (c *cluster) awaitWhole() {
	c.t.Helper()
	c.await("all voters and copies", func(_ *machine, s admin.Status) bool { return c.whole(s) })
}

// awaitRest waits until the cluster has been whole for a lease, in one term.
func (c *cluster) awaitRest() {
	c.t.Helper()
	var since time.Time
	var epoch uint64
	c.await("a cluster at rest", func(_ *machine, s admin.Status) bool {
		if !c.whole(s) || s.Instance.Epoch != epoch {
			since, epoch = time.Now(), s.Instance.Epoch
		}
		return time.Since(since) > lease
	})
}

var (
	lossEvent  = regexp.MustCompile(`.* msg=event type=cache\.(maybe-)?lost .*`)
	firstEvent = "msg=event type=" + admin.EventState
)

// warnings returns the events by which instances have warned of a loss.
func (c *cluster) warnings() (found []string) {
	for _, m := range c.machines {
		log, err := os.ReadFile(m.log)
		must(c.t, err)
		if !strings.Contains(string(log), firstEvent) {
			c.t.Errorf("the log of %s has no events", m.name)
		}
		for _, line := range lossEvent.FindAll(log, -1) {
			found = append(found, fmt.Sprintf("%s warns of a loss: %s", m.name, line))
		}
	}
	return found
}
