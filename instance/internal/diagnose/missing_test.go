package diagnose

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// The function of a Go program is a service that a peer can lack, unless the program only uses the cache.
func TestFunctionIsAService(t *testing.T) {
	for _, cacheOnly := range []bool{false, true} {
		program, bare := well(), well()
		program.Work, program.CacheOnly = &admin.Workload{}, cacheOnly
		bare.View.Peers[0].Service = program.Service()
		if bare.LacksService() == cacheOnly {
			t.Errorf("with CacheOnly %v, LacksService is %v", cacheOnly, bare.LacksService())
		}
	}
}

// The advice for removing a command names the instance whose restart ends the problem.
func TestAdviceForRemoval(t *testing.T) {
	f := well()
	f.View.Peers[0].Service = heartbeat.ServiceCommand
	watch(f, 0)
	for _, want := range []string{"restart m without it too", "restart this instance"} {
		if l := f.find([]check{lacksWork}); len(l) != 1 || !strings.HasSuffix(l[0].Text, want) {
			t.Errorf("the problems are %v, want the advice %q", l, want)
		}
		f.View.Peers = nil
	}
}

func TestCandidateWithoutAddress(t *testing.T) {
	const without, with = heartbeat.ServiceCommand, heartbeat.ServiceCommand | heartbeat.ServiceAddress
	for name, tt := range map[string]struct {
		own, master heartbeat.Service
		witness     bool
		want        bool
	}{
		"this instance lacks it":    {own: without, master: with, want: true},
		"the master lacks it":       {own: with, master: without, want: true},
		"both have it":              {own: with, master: with},
		"neither has it":            {own: without, master: without},
		"an earlier release":        {own: with},
		"a witness does not use it": {own: without, master: with, witness: true},
	} {
		f := well()
		f.Work, f.View.Peers[0].Service = &admin.Workload{Command: []string{"serve"}}, tt.master
		f.View.Why.Set(tt.witness, heartbeat.ReasonWitness)
		if tt.own == with {
			f.Settings.Network.Addresses = slices.Grow(f.Settings.Network.Addresses, 1)[:1]
		}
		l := f.find(f.Protocol.Checks.transient)
		isAddress := func(p admin.Finding) bool { return strings.HasPrefix(p.Of, "address ") }
		if slices.ContainsFunc(l, isAddress) != tt.want {
			t.Errorf("%s: the problems are %v", name, l)
		}
	}
}

// No switchover is advised while the preferred instance is master.
func TestNoFailbackAdviceOnPreferred(t *testing.T) {
	follower, master := well(), well()
	follower.View.Peers[0].Set = 1
	asMaster(master)
	master.Settings.Election.Position = 1
	for _, f := range []*Facts{follower, master} {
		f.Settings.Failback, f.FailbackWait = time.Minute, time.Hour
		if l := f.find([]check{adviseFailback}); len(l) > 0 {
			t.Errorf("as %v, the advice is %v", f.View.State, l)
		}
	}
}
