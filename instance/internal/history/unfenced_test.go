package history

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// TestWhoIsFenced follows a master, and checks after which events it still has to be fenced.
func TestWhoIsFenced(t *testing.T) {
	gone := func(c election.Cause) election.Event { return election.Event{Type: election.EventMaster, Cause: c} }
	claim := func(c election.Cause) election.Event {
		return election.Event{Type: election.EventState, State: heartbeat.StateClaiming, Cause: c}
	}
	for name, tt := range map[string]struct {
		events []election.Event
		fenced bool
	}{
		"it fell silent": {[]election.Event{gone(election.CauseSilence), claim(election.CauseSilence)}, true},
		"it fell silent, and was proved dead": {[]election.Event{gone(election.CauseSilence),
			claim(election.CauseObituary)}, false},
		"it seemed to refuse, and froze later": {[]election.Event{claim(election.CauseRefusal),
			gone(election.CauseSilence), claim(election.CauseSilence)}, true},
		"it handed over": {[]election.Event{gone(election.CauseSwitchover), claim(election.CauseResignation)}, false},
		"it stopped, " +
			"and an operator promotes": {[]election.Event{gone(election.CauseStop),
			claim(election.CauseOperator)}, false},
		"it died, and an operator promotes": {[]election.Event{gone(election.CauseObituary),
			claim(election.CauseOperator)}, false},
	} {
		h := open(t.TempDir(), "b", heartbeat.InstanceID{2})
		h.Observe(election.Event{
			Type:  election.EventMaster,
			Peer:  heartbeat.InstanceID{1},
			Name:  "a",
			Epoch: 1,
			Addr:  netip.MustParseAddrPort("192.0.2.1:9"),
		})
		for _, e := range append(tt.events, election.Event{Type: election.EventOpened, Epoch: 2}) {
			h.Observe(e)
		}
		h.Close()
		got := unfenced(merge([]admin.History{h.View()}), "b")
		if (len(got) == 1) != tt.fenced || tt.fenced && got[0].Instance+" "+got[0].Address != "a 192.0.2.1" {
			t.Errorf("%s: %+v is fenced, want %v", name, got, tt.fenced)
		}
	}
}

// The histories of several instances decide together whom the instance c fences.
func TestWhoIsFencedByWhatOthersSaw(t *testing.T) {
	ended := &admin.Time{}
	term := func(name string, epoch uint64, cause string, worked bool) admin.Term {
		return admin.Term{Instance: name, ID: name + "1", Epoch: epoch, To: ended, Cause: cause, Worked: worked}
	}
	nameless, lasting := term("a", 1, admin.CauseSilence, false), term("a", 1, admin.CauseStart, true)
	nameless.Instance, lasting.To = nameless.ID, nil
	for name, tt := range map[string]struct {
		own, other []admin.Term
		want       string
	}{
		"c started after a froze":  {nil, []admin.Term{term("a", 1, admin.CauseSilence, true)}, "a"},
		"c knows a by its id only": {[]admin.Term{nameless}, []admin.Term{term("a", 1, "", true)}, "a"},
		"b handed over while it fenced": {[]admin.Term{term("a", 1, admin.CauseSilence, true),
			term("b", 2, "switchover", false)}, nil, "a"},
		"b froze while it fenced": {[]admin.Term{term("a", 1, admin.CauseSilence, true),
			term("b", 2, admin.CauseSilence, false)}, nil, "b a"},
		"b has fenced a": {[]admin.Term{term("a", 1, admin.CauseSilence, true), term("b", 2, "switchover",
			true)}, nil, ""},
		"a came back and stopped": {[]admin.Term{term("a", 1, admin.CauseSilence, true),
			term("a", 2, "stop", false)}, nil, ""},
		"another saw a stop": {[]admin.Term{term("a", 1, "", true)}, []admin.Term{term("a", 1, "stop", true)}, ""},
		"another missed the death of a": {[]admin.Term{term("a", 1, admin.CauseCrash, true)},
			[]admin.Term{lasting}, ""},
		"a was master in the 3.3 design": {[]admin.Term{term("a", 0, admin.CauseSilence, true)}, nil, ""},
		"c was master itself":            {[]admin.Term{term("c", 1, admin.CauseSilence, true)}, nil, ""},
	} {
		var got []string
		for _, old := range unfenced(merge([]admin.History{{Instance: "c", Terms: tt.own},
			{Instance: "w", Terms: tt.other}}), "c") {
			got = append(got, old.Instance)
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: fences %q, want %q", name, got, tt.want)
		}
	}
}

// A master sends its resignation before it records it, so the successor can still read that the term lasts.
func TestResignedMasterIsNotFenced(t *testing.T) {
	lasting := admin.Term{Instance: "a", ID: "a1", Epoch: 1, Cause: admin.CauseStart}
	for cause, want := range map[string]int{"stop": 0, admin.CauseCrash: 1, admin.CauseSilence: 1} {
		ended := lasting
		ended.To, ended.Cause = &admin.Time{}, cause
		if got := unfenced(
			merge([]admin.History{
				{Instance: "b", Terms: []admin.Term{ended}},
				{Instance: "a", Terms: []admin.Term{lasting}},
			}),
			"b",
		); len(got) != want {
			t.Errorf("b saw %q, and fences %+v", cause, got)
		}
	}
}

// A container that is made anew has another name. Its machine must not be fenced under the former one.
func TestRenamedMasterIsNotFenced(t *testing.T) {
	id, opened := heartbeat.InstanceID{1}, election.Event{Type: election.EventOpened, Epoch: 1}
	silent := admin.Term{
		Instance: "a",
		ID:       id.String(),
		Epoch:    1,
		To:       &admin.Time{Time: time.Now().Add(time.Minute)},
		Cause:    admin.CauseSilence,
	}
	for name, events := range map[string][]election.Event{
		"it was killed":      {opened},
		"it lost the quorum": {opened, {Type: election.EventLost, Cause: election.CauseLease}},
	} {
		dir := t.TempDir()
		h := open(dir, "a", id)
		for _, e := range events {
			h.Observe(e)
		}
		<-h.disk.Post(func() {})
		renamed := open(dir, "x", heartbeat.InstanceID{2})
		if len(events) == 1 { // for a lease, the others still report the earlier run as their master
			renamed.Observe(election.Event{Type: election.EventMaster, Peer: id, Epoch: 1})
			<-renamed.disk.Post(func() {})
		}
		if got := unfenced(merge([]admin.History{renamed.View(), {Instance: "b", Terms: []admin.Term{silent}}}),
			"x"); len(got) > 0 {
			t.Errorf("%s: x fences its own machine: %+v", name, got)
		}
	}
}

// If the service counts as having worked, nobody fences the masters before. A master that waits for the fence
// must never seem to work.
func TestWhenTheServiceHasWorked(t *testing.T) {
	const lease = time.Minute
	for name, tt := range map[string]struct {
		master election.PeerView
		want   bool
	}{
		"it works": {election.PeerView{State: heartbeat.StateMaster}, true},
		"it waits": {election.PeerView{State: heartbeat.StateMaster,
			Why: announce.ReasonStarting}, false},
		"it froze after its first heartbeat": {election.PeerView{State: heartbeat.StateMaster, Age: lease}, false},
		"only other instances receive it":    {election.PeerView{State: heartbeat.StateSlave, Age: time.Hour}, false},
		"it stopped waiting, to hand over":   {election.PeerView{State: heartbeat.StateDraining}, false},
	} {
		tt.master.ID = heartbeat.InstanceID{1}
		h := open(t.TempDir(), "c", heartbeat.InstanceID{2})
		h.Terms = []admin.Term{
			{ID: tt.master.ID.String(), From: admin.Time{Time: time.Now().Add(-lease - time.Second)}},
		}
		h.recordService(tt.master, lease)
		<-h.disk.Post(func() {})
		if got := h.newestTerm().Worked; got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

func open(dir, name string, id heartbeat.InstanceID) *History {
	return Open(Config{Dir: dir, Name: name, ID: id})
}

// TestNamesakeIsFenced: a master is still fenced when its name has passed to a later master, or to this instance. A
// clone of its directory does not claim that its term has ended.
func TestNamesakeIsFenced(t *testing.T) {
	dir := t.TempDir()
	original := open(dir, "a", heartbeat.InstanceID{1})
	original.Observe(election.Event{Type: election.EventOpened, Epoch: 1, Identity: "first"})
	original.Close()
	clone := open(dir, "x", heartbeat.InstanceID{2})
	defer clone.Close()
	later := admin.Term{Instance: "a", ID: "a2", Identity: "second", Epoch: 2, To: &admin.Time{}, Cause: "switchover"}
	got := unfenced(append(clone.View().Terms, later), "a")
	if len(got) != 1 || got[0].Identity != "first" {
		t.Errorf("%+v is fenced, want the first a", got)
	}
}

// TestMasterFromTheDatabase: a master is fenced under its name although only the database knows it, unless the end of
// its term was seen.
func TestMasterFromTheDatabase(t *testing.T) {
	a := heartbeat.InstanceID{1}
	follows := election.Event{Type: election.EventMaster, Peer: a, Epoch: 4}
	gone := func(c election.Cause) election.Event { return election.Event{Type: election.EventMaster, Cause: c} }
	for name, tt := range map[string]struct {
		events []election.Event
		fenced bool
	}{
		"it was never heard of":  {nil, true},
		"it was known by its id": {[]election.Event{follows, gone(election.CauseSilence)}, true},
		"it has stopped":         {[]election.Event{follows, gone(election.CauseStop)}, false},
	} {
		h := open(t.TempDir(), "b", heartbeat.InstanceID{2})
		for _, e := range tt.events {
			h.Observe(e)
		}
		h.NoteMaster(a, "a", 4)
		h.NoteMaster(a, "a", 4)
		h.Observe(election.Event{Type: election.EventOpened, Epoch: 5})
		h.Close()
		terms := h.View().Terms
		if got := unfenced(terms, "b"); len(terms) != 2 || terms[0].Instance != "a" || (len(got) == 1) != tt.fenced {
			t.Errorf("%s: of %+v, %+v is fenced", name, terms, got)
		}
	}
}
