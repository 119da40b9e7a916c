package diagnose

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/service/vip"
	examples "github.com/interlok-ha/interlok-ha/test/findings"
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
	f.View.Peers[0].Service = serviceOf("serve")
	watch(f, 0)
	for _, want := range []string{"restart m without it too.", "restart a."} {
		if l := f.find([]check{lacksWork}); len(l) != 1 || !strings.HasSuffix(examples.Whole(l[0]), want) {
			t.Errorf("the problems are %v, want the advice %q", l, want)
		}
		f.View.Peers = nil
	}
}

// equip gives an instance the service that the words describe.
func equip(f *Facts, words string) {
	for word := range strings.FieldsSeq(words) {
		switch addr, err := netip.ParseAddr(word); {
		case err == nil:
			a := vip.Address{Prefix: netip.PrefixFrom(addr, 24)}
			f.Settings.Network.Addresses = append(f.Settings.Network.Addresses, a)
		case word == "check":
			f.Settings.Health.Command = []string{word}
		case word == "function" || word == "maps":
			f.Work, f.CacheOnly = &admin.Workload{State: "running"}, word == "maps"
		default:
			f.Work = &admin.Workload{Command: []string{word}, State: "running"}
			if strings.HasSuffix(word, ".service") {
				f.Settings.Units = append(f.Settings.Units, word)
			}
		}
	}
}

func serviceOf(words string) announce.Service {
	f := well()
	equip(f, words)
	return f.Service()
}

// A master that lacks something is an outage. Any other difference is a problem, and leaves the master alone.
func TestServicesDiffer(t *testing.T) {
	const same, differs, lacksPart, lacksAll = "same", "differs", "lacks a part", "lacks all"
	for _, tt := range []struct{ own, b, c, want string }{
		{"serve 10.0.0.1 10.0.0.2", "other 10.0.0.2 10.0.0.1", "function 10.0.0.1 10.0.0.2", same},
		{"maps", "function", "maps", same},
		{"maps", "", "", same},
		{"maps", "serve", "maps", lacksAll},
		{"10.0.0.1", "serve", "serve", lacksAll},
		{"serve", "10.0.0.1", "10.0.0.1", differs},
		{"serve", "serve 10.0.0.1", "serve", lacksPart},
		{"check", "check 10.0.0.1", "check", lacksPart},
		{"serve 10.0.0.1", "serve", "serve", differs},
		{"serve 10.0.0.1", "serve 10.0.0.2", "serve 10.0.0.2", lacksPart},
		{"serve 10.0.0.1", "serve 10.0.0.2", "serve 10.0.0.1", differs},
		{"serve 10.0.0.1", "serve 10.0.0.2", "serve 10.0.0.3", differs},
		{"a.service", "a.service b.service", "a.service", lacksPart},
		{"a.service", "b.service", "b.service", lacksPart},
	} {
		f := well()
		asMaster(f)
		equip(f, tt.own)
		f.View.Peers[0].Service, f.View.Peers[1].Service = serviceOf(tt.b), serviceOf(tt.c)
		down, got := watch(f, 2*lease), same
		switch {
		case down && f.Why().Has(NotWorking):
			got = lacksAll
		case down:
			got = lacksPart
		case len(f.find([]check{servicesDiffer})) > 0:
			got = differs
		}
		slave := well()
		slave.View.Peers[0].Service = f.Service()
		if got != tt.want || watch(slave, 2*lease) != down {
			t.Errorf("%+v: got %q, and a slave says %+v", tt, got, slave.service())
		}
	}
}

// Of two candidates with different addresses, the one that has been master has the right one, also after its death.
func TestFormerMasterOutranks(t *testing.T) {
	f := well()
	equip(f, "serve 10.0.0.2")
	f.View.Peers[0].Service = serviceOf("serve 10.0.0.1")
	watch(f, 0)
	if unready := f.instance().Unready.Items(); !slices.Equal(unready, []admin.Finding{lackingFinding}) {
		t.Errorf("the slave has the reasons %v", unready)
	}
	asMaster(f)
	if !watch(f, 2*lease) {
		t.Errorf("after the takeover the service is %+v", f.service())
	}
	f.View.Peers[0].Name = "m" // it has returned, and its first heartbeat does not describe its service
	if watch(f, 0); !f.LacksService() {
		t.Error("the first heartbeat of the former master has made the other address the right one")
	}
	returned := well()
	equip(returned, "serve 10.0.0.1")
	if returned.View.Peers[0].Service = f.Service(); returned.LacksService() {
		t.Error("the former master cannot take the service back")
	}
}

// A former master that has given way to a new address does not get its precedence back when a slave stops.
func TestFormerMasterThatGaveWay(t *testing.T) {
	f := well()
	equip(f, "serve 10.0.0.2")
	f.View.Peers[0].Service = serviceOf("serve 10.0.0.1")
	watch(f, 0)
	former := f.View.Peers[0]
	former.State = heartbeat.StateSlave
	former.Service.Set(true, announce.ServiceLacking)
	asMaster(f)
	f.View.Peers = append(f.View.Peers[:0], former)
	if watch(f, 2*lease) {
		t.Errorf("the service is %+v", f.service())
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

// A list that changes on the slaves is reported, and leaves the working master alone.
func TestChangeOnSlavesKeepsTheMaster(t *testing.T) {
	for before, after := range map[string]string{
		"a.service": "a.service b.service", "b.service": "c.service", "10.0.0.1": "10.0.0.1 a.service",
	} {
		f := well()
		asMaster(f)
		equip(f, before)
		for _, words := range []string{before, after} {
			f.View.Peers[0].Service, f.View.Peers[1].Service = serviceOf(words), serviceOf(words)
			if watch(f, 2*lease) || len(f.AbleProviders()) > 0 {
				t.Errorf("a master with %s gives way to %s", before, words)
			}
		}
		if len(f.find([]check{servicesDiffer})) != 1 {
			t.Errorf("the change to %s is not reported", after)
		}
	}
}

func TestRemovedUnitIsLacking(t *testing.T) {
	f := well()
	f.Work, f.Settings.Units = &admin.Workload{}, []string{"web.service", "worker.service"}
	f.View.Peers[0].Service = f.Service()
	for _, f.RemovedUnits = range [][]string{nil, {"worker.service"}, nil} {
		if watch(f, 0); f.LacksService() != (f.RemovedUnits != nil) {
			t.Errorf("without %v, LacksService is %v", f.RemovedUnits, f.LacksService())
		}
	}
}
