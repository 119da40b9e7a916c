//go:build linux

package netns

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
)

// pair is two machines and a store that has the third vote.
type pair struct {
	*network
	c     *lab.Cluster
	store *witnesstest.Server
}

const beat = 10 * time.Millisecond

// firstContact is the limit for a new instance to start and to get answers from the store. On a busy machine, one
// attempt to connect can take longer than soon.
const firstContact = time.Minute

// storeNode is the one that the store runs on.
const storeNode = 3

// TestWitness has each kind of store, on a machine of its own.
func TestWitness(t *testing.T) {
	t.Parallel()
	stores := map[string]func(w *network, prefix ...string) *witnesstest.Server{
		"postgres": func(w *network, prefix ...string) *witnesstest.Server {
			return witnesstest.Postgres(w.t, w.addr(storeNode), prefix...)
		},
		"etcd": func(w *network, prefix ...string) *witnesstest.Server {
			return witnesstest.Etcd(w.t, false, w.addr(storeNode), prefix...)
		},
		"mysql": func(w *network, prefix ...string) *witnesstest.Server {
			return witnesstest.MariaDB(w.t, w.addr(storeNode), prefix...)
		},
	}
	for name, open := range stores {
		for _, tt := range []struct {
			name string
			test func(*pair)
		}{
			{"split", (*pair).split},
			{"death", (*pair).death},
			{"frozen", (*pair).frozen},
			{"store and machine", (*pair).storeAndMachine},
			{"alone", (*pair).alone},
			{"store decides", (*pair).storeDecides},
			{"full", (*pair).full},
		} {
			t.Run(name+"/"+tt.name, func(t *testing.T) {
				t.Parallel()
				p := &pair{network: newNetwork(t, 3)}
				p.store = open(p.network, "ip", "netns", "exec", p.space(storeNode))
				p.c = lab.New(t, append([]string{"failover.quorum=2", "failover.witness=" + p.store.URL}, slow...)...)
				for i := 1; i <= 2; i++ {
					p.start(p.c, i)
				}
				p.settled()
				tt.test(p)
				p.c.NoOverlap()
			})
		}
	}
}

// settled waits until there is one master and all three votes, and returns it.
func (p *pair) settled() *lab.Instance {
	p.t.Helper()
	m := p.c.Settled(2 * soon)
	for _, i := range p.c.Others(nil) {
		i.WaitStatus("hears three votes", 2*soon, func(s admin.Status) bool { return s.Votes != nil && s.Votes.Heard == 3 })
	}
	return m
}

// split cuts the master off, then only the two from each other: one works, and
// one does again soon.
func (p *pair) split() {
	rounds := 3
	if lab.Full() {
		rounds = 20
	}
	defer p.load()()
	for round := range rounds {
		m := p.settled()
		slave := p.c.Others(m)[0]
		carried(p.t, p.c, time.Duration(round).String())
		ran := len(p.c.Spans())
		p.cut(number(m))
		p.c.Settled(soon, slave)
		p.c.WaitSpans(ran + 1)
		p.heal(number(m))
		if now := p.settled(); now != slave {
			p.t.Fatalf("%s is master after the heal, want %s", now.Name, slave.Name)
		}

		p.firewall(number(m), "ip saddr "+p.addr(number(slave))+" drop", "ip daddr "+p.addr(number(slave))+" drop")
		m.WaitStatus("hears the other no more", soon, func(s admin.Status) bool { return s.Votes.Heard == 2 })
		lab.Never(p.t, "another command starts", 2*time.Second, func() bool { return len(p.c.Spans()) > ran+1 })
		p.open(number(m))
	}
	spans, longest := p.c.Spans(), time.Duration(0)
	for i := range spans[1:] {
		longest = max(longest, spans[i+1].From-spans[i].To)
	}
	p.t.Logf("%d times cut off, nobody worked for %v at most", rounds, longest.Round(time.Millisecond))
}

// load has entries put into the cache of whoever is master, without a pause, until
// the end is called.
func (p *pair) load() (end func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var wg sync.WaitGroup
	var done atomic.Int64
	for _, i := range p.c.Others(nil) {
		client := adminclient.New(p.c.Socket(i.Name))
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				if client.CachePut(ctx, "FAILOVER_CACHE", strconv.Itoa(n%1000), make([]byte, 1000), false, time.Second) == nil {
					done.Add(1)
				} else {
					time.Sleep(beat) // it is a slave
				}
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
		p.t.Logf("%d puts meanwhile", done.Load())
	}
}

// death ends the master's machine: the other takes over. Then that one's too: the
// first knows the register when it is back, and works.
func (p *pair) death() {
	first := p.settled()
	for i, m := range []*lab.Instance{first, p.c.Others(first)[0]} {
		m.WaitState(admin.StateMaster, 2*soon)
		p.c.WaitSpans(i + 1) // its command has begun
		p.cut(number(m))
		m.KillHard()
	}
	p.heal(number(first))
	p.start(p.c, number(first)).WaitState(admin.StateMaster, 2*soon)
	p.c.WaitSpans(3)
}

// frozen freezes the store while both machines live: nothing changes.
func (p *pair) frozen() {
	m := p.settled()
	long := 5 * time.Second
	if lab.Full() {
		long = time.Minute
	}
	p.store.Freeze()
	lab.Never(p.t, "the master changes", long, func() bool { return p.c.Promotions() > 1 })
	m.WaitStatus("says that the witness has no vote", soon, func(s admin.Status) bool { return problem(s, admin.ProblemWitness) != "" })
	carried(p.t, p.c, "meanwhile")
	p.store.Thaw()
	if now := p.settled(); now != m {
		p.t.Errorf("%s is master, want %s still", now.Name, m.Name)
	}
}

// storeAndMachine loses both: nobody works, and the one that is left says why.
func (p *pair) storeAndMachine() {
	m := p.settled()
	left := p.c.Others(m)[0]
	p.store.Kill()
	p.cut(number(m))
	m.KillHard()
	left.WaitStatus("says what is missing", soon, func(s admin.Status) bool {
		return strings.Contains(problem(s, admin.ProblemQuorumLost), "1 vote is heard, 2 votes are needed") && problem(s, admin.ProblemWitness) != ""
	})
	lab.Never(p.t, "the one that is left works", 2*time.Second, func() bool { return left.Promotions() > 0 })
}

// full has the store take no writes, and then the master's machine die: the other one
// had said that it could not take over, and does so once the store can be written.
func (p *pair) full() {
	m := p.settled()
	left := p.c.Others(m)[0]
	p.store.Full(true)
	for _, i := range []*lab.Instance{m, left} {
		i.WaitStatus("says that the store cannot be written", 2*soon, func(s admin.Status) bool {
			return problem(s, admin.ProblemWitness) != "" && s.Votes.Heard == 2
		})
	}
	p.cut(number(m))
	m.KillHard()
	lab.Never(p.t, "the other works", 4*time.Second, func() bool { return left.Promotions() > 0 })
	p.store.Full(false)
	left.WaitState(admin.StateMaster, 2*soon)
}

// alone starts one instance of another cluster, whose register nobody has made: it
// works once an operator has.
func (p *pair) alone() {
	c, init := p.another("failover.quorum=2")
	i := p.start(c, 1)
	i.WaitStatus("misses the register", firstContact, func(s admin.Status) bool {
		return strings.Contains(problem(s, admin.ProblemWitness), "no register yet")
	})
	init()
	i.WaitState(admin.StateMaster, firstContact)
}

// another is a cluster that has made no register yet, and what makes it.
func (p *pair) another(quorum string) (c *lab.Cluster, init func()) {
	witness := "failover.witness=" + p.store.URL
	c = lab.New(p.t, append([]string{quorum, witness}, slow...)...)
	return c, func() {
		p.in(p.space(1), lab.Binary(), "witness", "init", "--cluster", c.Name, "--set", quorum, "--set", "failover.votes=0", "--set", witness)
	}
}

// storeDecides has two instances that have no votes and do not hear each other.
func (p *pair) storeDecides() {
	p.firewall(1, "ip saddr "+p.addr(2)+" drop", "ip daddr "+p.addr(2)+" drop")
	c, init := p.another("failover.quorum=1")
	init()
	first := p.start(c, 1, "failover.votes=0")
	first.WaitState(admin.StateMaster, firstContact)
	second := p.start(c, 2, "failover.votes=0")
	second.WaitStatus("follows it", firstContact, func(s admin.Status) bool {
		return s.Master != nil && s.Master.ID == first.MustStatus().Instance.ID
	})
	lab.Never(p.t, "another is promoted", time.Second, func() bool { return c.Promotions() > 1 })
	first.KillHard()
	second.WaitState(admin.StateMaster, 2*soon)
	c.WaitSpans(2)
	c.NoOverlap()
}

// problem is the text of one, if the instance tells it.
func problem(s admin.Status, code string) string {
	for _, f := range s.Problems {
		if f.Code == code {
			return f.Text
		}
	}
	return ""
}
