package history

import (
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/setting"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// told is the terms in short: who, and why it ended; + for one that lasts.
func told(h *History) string {
	var list []string
	for _, t := range h.Terms {
		end := ""
		if t.To == nil {
			end = "+"
		}
		list = append(list, t.Instance+end+" "+t.Cause)
	}
	return strings.Join(list, ", ")
}

func TestHistoryHears(t *testing.T) {
	t.Parallel()
	type events = []election.Event
	a, b := heartbeat.InstanceID{1}, heartbeat.InstanceID{2} // a is asked
	follow := func(epoch uint64) election.Event {
		return election.Event{Type: election.EventMaster, Peer: b, Name: "b", Epoch: epoch}
	}
	lost := func(cause election.Cause) election.Event {
		return election.Event{Type: election.EventMaster, Cause: cause}
	}
	state := func(s heartbeat.State, cause election.Cause) election.Event {
		return election.Event{Type: election.EventState, State: s, Cause: cause}
	}
	opened := election.Event{Type: election.EventOpened, Epoch: 2}
	for _, tt := range []struct {
		name   string
		events events
		want   string
	}{
		{"the first master", events{state(heartbeat.StateClaiming, election.CauseSilence), opened}, "a+ start"},
		{"a master is heard twice", events{follow(1), follow(1)}, "b+ start"},
		{"it crashed", events{follow(1), lost(election.CauseObituary), state(heartbeat.StateClaiming,
			election.CauseObituary), opened}, "b crash, a+ crash"},
		{"its host refuses", events{follow(1), state(heartbeat.StateClaiming, election.CauseRefusal), opened},
			"b crash, a+ crash"},
		{"it was silent for a while only", events{follow(1), lost(election.CauseSilence), follow(1)}, "b+ start"},
		{"by force", events{follow(1), lost(election.CauseSilence), state(heartbeat.StateClaiming,
			election.CauseOperator), opened}, "b silence, a+ forced"},
		{"this master is drained", events{opened, {Type: election.EventStopWork, Cause: election.CauseDrain},
			state(heartbeat.StateDraining, ""), state(heartbeat.StateSlave, ""), follow(3)}, "a drain, b+ drain"},
		{"a greater epoch", events{opened, {Type: election.EventEpoch, Epoch: 3}}, "a epoch, a+ epoch"},
		{"others told of the master", events{{Type: election.EventMaster, Peer: b, Epoch: 1},
			{Type: election.EventPeerJoined, Peer: b, Name: "b"}}, "b+ start"},
	} {
		h := open(t.TempDir(), "a", a)
		for _, e := range tt.events {
			h.Observe(e)
		}
		h.Close() // or it writes into a directory that the test removes
		if got := told(h); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// A master that becomes a slave without resigning has lost its lease, unless it was still taking over.
func TestEndWithoutResignation(t *testing.T) {
	b := heartbeat.InstanceID{2}
	h := open(t.TempDir(), "a", heartbeat.InstanceID{1})
	defer h.Close()
	for i, tt := range []struct {
		state heartbeat.State
		want  string
	}{{heartbeat.StateMaster, admin.CauseSilence}, {heartbeat.StateOpening, ""}} {
		h.Observe(election.Event{Type: election.EventMaster, Peer: b, Name: "b", Epoch: uint64(i + 1)})
		h.recordService(election.PeerView{ID: b, State: tt.state}, time.Hour)
		h.Observe(election.Event{Type: election.EventMaster})
		if got := h.View().Terms[i]; got.To == nil || got.Cause != tt.want {
			t.Errorf("in the state %v the term ended at %v by %q, want %q", tt.state, got.To, got.Cause, tt.want)
		}
	}
}

// A process under a CPU limit records its events late.
func TestTermEndsWhenItHappened(t *testing.T) {
	for name, end := range map[string]election.Event{
		"the lease ends":  {Type: election.EventLost, Cause: election.CauseLease},
		"it hands over":   {Type: election.EventState, State: heartbeat.StateSlave},
		"the epoch grows": {Type: election.EventEpoch, Epoch: 2},
	} {
		h := open(t.TempDir(), "a", heartbeat.InstanceID{1})
		h.Observe(election.Event{Type: election.EventOpened, Epoch: 1, Ago: 3 * time.Hour})
		end.Ago = time.Hour
		h.Observe(end)
		h.Close()

		term := h.View().Terms[0]
		began, ended := time.Since(term.From.Time).Round(time.Hour), time.Since(term.To.Time).Round(time.Hour)
		if began != 3*time.Hour || ended != time.Hour {
			t.Errorf("%s: the term began %v ago and ended %v ago, want 3h and 1h", name, began, ended)
		}
	}
}

func TestHistoryIsKept(t *testing.T) {
	dir := t.TempDir()
	a, b := heartbeat.InstanceID{1}, heartbeat.InstanceID{2}
	h := open(dir, "a", a)
	for epoch := range uint64(maxTerms + 5) {
		h.Observe(election.Event{Type: election.EventMaster, Peer: b, Name: "b", Epoch: epoch + 1})
	}
	h.Observe(election.Event{Type: election.EventOpened, Epoch: 1000})
	h.Close()

	// a was killed.
	died := time.Now().Add(-time.Hour).Truncate(time.Second)
	if err := os.Chtimes(dir, died, died); err != nil {
		t.Fatal(err)
	}
	h = open(dir, "a", heartbeat.InstanceID{3})
	if n := len(h.Terms); n != maxTerms {
		t.Errorf("%d terms are kept, want %d", n, maxTerms)
	}
	if last := h.newestTerm(); last.Cause != admin.CauseCrash || !last.To.Equal(died) {
		t.Errorf("the last term ended at %v by %q, want %v and a crash", last.To, last.Cause, died)
	}

	// A damaged file is no reason not to start.
	file := filepath.Join(dir, "history")
	if info, err := os.Stat(file); err != nil || os.Truncate(file, info.Size()-20) != nil {
		t.Fatal(err)
	}
	if h = open(dir, "a", heartbeat.InstanceID{3}); len(h.Terms) != 0 {
		t.Errorf("%d terms are read from a damaged file", len(h.Terms))
	}
}

// The next start names what is different, but not the values, and the orders of the last run are kept.
func TestHistoryKeepsChanges(t *testing.T) {
	dir := t.TempDir()
	start := func(version string, settings ...setting.Shown) *History {
		h := open(dir, "a", heartbeat.InstanceID{1})
		h.Started(version, settings)
		return h
	}
	delay := func(value, origin string) setting.Shown {
		return setting.Shown{Key: "failover.delay", Value: value, Origin: origin}
	}
	h := start("1", delay("1000", "default"))
	h.RecordChange("drain by root")
	h.Close()
	start("1", delay("2000", "default")).Close() // a newer release may have another default
	start("2", delay("200", "--set")).Close()
	h = start("2", delay("1000", "default"))
	h.Close()
	var got []string
	for _, c := range h.View().Changes {
		got = append(got, c.Instance+" "+c.What)
	}
	want := []string{
		"a drain by root",
		"a start of version 2 after version 1",
		"a start with other settings: failover.delay",
		"a start with other settings: failover.delay",
	}
	if !slices.Equal(got, want) {
		t.Errorf("changes: %q, want %q", got, want)
	}
}

// On a full disk the old file stays, and the end writes what is missing if there is room again.
func TestHistoryOnAFullDisk(t *testing.T) {
	dir := t.TempDir()
	kept := func() int { return len(open(dir, "a", heartbeat.InstanceID{}).Terms) }
	h := open(dir, "a", heartbeat.InstanceID{1})
	h.Observe(election.Event{Type: election.EventOpened, Epoch: 1})
	h.Close()

	// A missing directory stands in for the full disk, because not even root can write a file there.
	away := filepath.Join(t.TempDir(), "away")
	if err := os.Rename(dir, away); err != nil {
		t.Fatal(err)
	}
	h.Observe(election.Event{Type: election.EventEpoch, Epoch: 2})
	<-h.disk.Post(func() {})

	if err := os.Rename(away, dir); err != nil {
		t.Fatal(err)
	}
	if n := kept(); n != 1 {
		t.Errorf("%d terms are on the full disk, want the old one", n)
	}

	h.Close()
	if n := kept(); n != 2 {
		t.Errorf("%d terms are on the disk that has room again, want 2", n)
	}
}

// What several instances say of the same terms is joined: each knows something else.
func TestHistoryMerges(t *testing.T) {
	now := time.Now()
	term := func(name string, epoch uint64, from, to int, cause string) admin.Term {
		t := admin.Term{
			Instance: name,
			ID:       name,
			Epoch:    epoch,
			From:     admin.Time{Time: now.Add(time.Duration(from) * time.Minute)},
			Cause:    cause,
		}
		if to != 0 {
			t.To = &admin.Time{Time: now.Add(time.Duration(to) * time.Minute)}
		}
		return t
	}
	view := func(name string, ahead time.Duration, terms ...admin.Term) admin.History {
		for i := range terms {
			if terms[i].From.Time = terms[i].From.Add(ahead); terms[i].To != nil {
				terms[i].To.Time = terms[i].To.Add(ahead)
			}
		}
		answer, err := json.Marshal(
			admin.History{Instance: name, Now: admin.Time{Time: time.Now().Add(ahead)}, Terms: terms})
		if err != nil {
			t.Fatal(err)
		}
		v, err := parseView(answer, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	got := merge([]admin.History{
		// Was killed, and its clock is wrong.
		view("a", time.Hour, term("a", 1, -90, -61, admin.CauseCrash), term("b", 2, -40, -30, "")),
		view("b", 0, term("a", 1, -90, -60, admin.CauseCrash), term("b", 2, -60, -25, "conflict"),
			term("c", 3, -25, 0, "conflict")),
		// Was cut off from b.
		view("c", -time.Hour, term("b", 2, -60, -30, admin.CauseSilence), term("c", 3, -30, 0, admin.CauseSilence)),
	})
	want := []admin.Term{
		term("a", 1, -90, -60, admin.CauseCrash),
		term("b", 2, -60, -25, "conflict"),
		term("c", 3, -30, 0, admin.CauseSilence),
	}
	for i, w := range want {
		if len(got) != len(want) {
			t.Fatalf("%d terms: %+v", len(got), got)
		}
		g := got[i]
		near := func(a, b time.Time) bool { return a.Sub(b).Abs() < 30*time.Second }
		if g.Instance != w.Instance || g.Cause != w.Cause || !near(g.From.Time, w.From.Time) ||
			(g.To == nil) != (w.To == nil) ||
			g.To != nil && !near(g.To.Time, w.To.Time) {
			t.Errorf("term %d is %+v, want %+v", i, g, w)
		}
	}
}

// A master whose disk was full could not record the end of its term. Its next start assumes a crash, and a later time.
func TestHistoryMergesAfterAFullDisk(t *testing.T) {
	view := func(name string, ago time.Duration, cause string) admin.History {
		return admin.History{
			Instance: name,
			Terms: []admin.Term{
				{Instance: "b", ID: "b", Epoch: 3, To: &admin.Time{Time: time.Now().Add(-ago)}, Cause: cause},
			},
		}
	}
	got := merge([]admin.History{
		view("b", time.Minute, admin.CauseCrash),
		view("a", time.Hour, "disk"),
		view("c", 0, admin.CauseSilence),
	})
	if len(got) != 1 || got[0].Cause != "disk" {
		t.Errorf("%+v, want the cause that b announced", got)
	}
}

// During a split b was master beside a, and a outlasted it. So there was a master all the time until a ended.
func TestHistoryGaps(t *testing.T) {
	now := time.Now()
	term := func(name string, epoch uint64, from, to time.Duration) admin.Term {
		return admin.Term{
			ID:    name,
			Epoch: epoch,
			Cause: "stop",
			From:  admin.Time{Time: now.Add(-from * time.Minute)},
			To:    &admin.Time{Time: now.Add(-to * time.Minute)},
		}
	}
	var got []int64
	for _, t := range merge([]admin.History{{Terms: []admin.Term{term("a", 1, 60, 30), term("b", 2, 50, 40),
		term("c", 3, 28, 20), term("d", 4, 21, 5)}}}) {
		got = append(got, t.GapMs/time.Minute.Milliseconds())
	}
	if want := []int64{2, -10, -1, 5}; !slices.Equal(got, want) {
		t.Errorf("minutes without a master after each term: %v, want %v", got, want)
	}
	unseen := term("a", 1, 60, 30) // this instance was stopped while a was master
	unseen.Cause = ""
	if gap := merge([]admin.History{{Terms: []admin.Term{unseen}}})[0].GapMs; gap != 0 {
		t.Errorf("%d ms without a master after a term whose end nobody saw", gap)
	}
}

// An entry that `cache put` has finished counts as done, although no hook wrote it.
func TestHistoryCountsOutcomes(t *testing.T) {
	bind := netip.MustParseAddrPort("127.0.0.1:0")
	c, err := cache.Open(cache.Config{Cluster: "test", Name: "a", Bind: bind, Format: mirror.Format()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if err := c.Promote(cache.Reign{Epoch: 3, Instance: c.Instance()}); err != nil {
		t.Fatal(err)
	}
	entries, err := c.Named(cache.DefaultName)
	if err != nil {
		t.Fatal(err)
	}
	ctx, ids := t.Context(), []string{"plain", "done", "failed", "removed", "stays"}
	for _, id := range ids {
		err = errors.Join(err, entries.PutInFlight(ctx, id, nil))
	}
	h := open(t.TempDir(), "a", heartbeat.InstanceID{1})
	defer h.Close()
	h.Observe(election.Event{Type: election.EventOpened, Epoch: 3})
	h.RecordLeftovers(c)
	m, _ := mirror.New(mirror.Config{Cache: c})
	err = errors.Join(err, entries.Put(ctx, "plain", []byte("finished")), m.Settle("done", mirror.Done),
		m.Settle("failed", mirror.Failed), entries.Remove(ctx, "removed"))
	if err != nil {
		t.Fatal(err)
	}
	h.CountOutcomes(entries)
	if got := h.View().Terms[0].Left; got.Done != 2 || got.Failed != 1 || got.Removed != 1 {
		t.Errorf("%+v, want 2 done, 1 failed and 1 removed", got)
	}
}

func TestHistorySlowAnswer(t *testing.T) {
	now := time.Now().Truncate(time.Millisecond) // as it is sent
	answer, err := json.Marshal(admin.History{
		Now:   admin.Time{Time: now.Add(-time.Minute)},
		Terms: []admin.Term{{From: admin.Time{Time: now.Add(-time.Hour)}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	v, err := parseView(answer, now.Add(-2*time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	if from := v.Terms[0].From; !from.Equal(now.Add(-time.Hour)) {
		t.Errorf("the clocks are alike, but the term begins %v late", from.Sub(now.Add(-time.Hour)))
	}
}

// What another instance sends is at most what this one would remember: to merge it takes longer by
// the square of that.
func TestHistoryOfOthersIsBounded(t *testing.T) {
	var sent admin.History
	for epoch := range uint64(3 * maxTerms) {
		sent.Terms = append(sent.Terms, admin.Term{ID: "x", Epoch: epoch})
	}
	answer, err := json.Marshal(sent)
	if err != nil {
		t.Fatal(err)
	}
	if v, err := parseView(answer, time.Now()); err != nil || len(v.Terms) != maxTerms ||
		v.Terms[maxTerms-1].Epoch != 3*maxTerms-1 {
		t.Errorf("%d terms are taken, %v; want the last %d", len(v.Terms), err, maxTerms)
	}
}

func TestOwnTermSurvivesARestart(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), Name: "a", ID: heartbeat.InstanceID{1}}
	const ofEarlierRelease = `{"name":"a","terms":[{"instance":"a","epoch":2},{"instance":"b","epoch":3}]}`
	if err := os.WriteFile(filepath.Join(cfg.Dir, "history"), []byte(ofEarlierRelease), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		event election.Event
		want  uint64
	}{
		{election.Event{Type: election.EventMaster, Peer: heartbeat.InstanceID{2}, Name: "b", Epoch: 4}, 2},
		{election.Event{Type: election.EventBarrier, Epoch: 5}, 5},
		{election.Event{Type: election.EventEpoch, Epoch: 6}, 6},
	} {
		h := Open(cfg)
		h.Observe(step.event)
		h.Flush(time.Minute)
		if got := Open(cfg).OwnTerm(); got != step.want {
			t.Errorf("after the event %v the own term is %d, want %d", step.event.Type, got, step.want)
		}
	}
	cfg.Name = "clone"
	if got := Open(cfg).OwnTerm(); got != 0 {
		t.Errorf("a copy under another name counts the term %d as its own", got)
	}
}

// parseView decodes a peer's history, and converts it as views does.
func parseView(answer []byte, asked time.Time) (v admin.History, err error) {
	err = json.Unmarshal(answer, &v)
	return toLocalClock(v, asked), err
}
