package mirror

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// due returns the ledger's answer to a poll of Resume.
func (n *tinyNode) due(workflow string) []ledger.Due {
	a, err := n.session.Call(&call.Due{Workflow: workflow})
	succeeds(n.t, err)
	return a.Due
}

// interrupt begins a delivery in a program that then dies.
func (n *tinyNode) interrupt(workflow, id string) {
	program := n.mirror.ledger.NewSession()
	program.Post(&call.Begin{Workflow: workflow, Message: id})
	program.Close()
}

var endsFailed = &call.End{Outcome: call.Failed, Error: "the carrier is closed"}

// failMany lets count messages of a workflow fail beside Resume, so that they are due in a second.
func (n *tinyNode) failMany(workflow string, count int) {
	n.due(workflow)
	for i := range count {
		n.deliver(call.Begin{Workflow: workflow, Message: fmt.Sprint(workflow, "-", i)}, endsFailed)
	}
}

// withMaster runs a test with a master that has no slave, under the clock of package synctest.
func withMaster(t *testing.T, test func(t *testing.T, n *tinyNode)) {
	synctest.Test(t, func(t *testing.T) {
		c := newTinyCluster(t, func(cfg *cache.Config) { cfg.Dir = "" })
		test(t, c.elect(c.start("a")))
	})
}

func TestDueListsTheFewestCrashesFirstAndThenTheOldest(t *testing.T) {
	withMaster(t, func(t *testing.T, n *tinyNode) {
		for _, id := range []string{"twice", "twice", "old", "young"} {
			n.interrupt("orders", id)
			time.Sleep(time.Minute)
		}

		want := []ledger.Due{{ID: "old"}, {ID: "young"}, {ID: "twice", Suspect: true}}
		if got := n.due("orders"); !slices.Equal(got, want) {
			t.Errorf("due = %v, want %v", got, want)
		}
	})
}

func TestFailedMessagesAreDueAfterExactlyTheirPause(t *testing.T) {
	withMaster(t, func(t *testing.T, n *tinyNode) {
		n.failMany("orders", 300) // They fill several pages.

		time.Sleep(999 * time.Millisecond)
		if got := n.due("orders"); len(got) > 0 {
			t.Errorf("%d messages are due after 999 ms, want none", len(got))
		}

		time.Sleep(time.Millisecond)
		var want []ledger.Due
		for i := range 300 {
			want = append(want, ledger.Due{ID: fmt.Sprint("orders-", i)})
		}
		if got := n.due("orders"); !slices.Equal(got, want) {
			t.Errorf("due after a second = %v, want %v", got, want)
		}
	})
}

// withCountedReads is like withMaster, and counts how often the cache reads the workflow of a value.
func withCountedReads(t *testing.T, test func(t *testing.T, n *tinyNode, reads *int)) {
	reads := new(int)
	count := func(cfg *cache.Config) {
		cfg.Dir = ""
		cfg.Caches[0].MaxEntries = 0
		cfg.Format.WorkflowOf = func(value []byte) []byte {
			*reads++
			return WorkflowOf(value)
		}
	}
	withTinyMaster(t, count, func(t *testing.T, _ *tinyCluster, n *tinyNode) { test(t, n, reads) })
}

func TestPollThatFindsNothingDueReadsNoRecord(t *testing.T) {
	withCountedReads(t, func(t *testing.T, n *tinyNode, reads *int) {
		n.due("files")
		n.due("orders")
		alone := testing.AllocsPerRun(10, func() { n.due("orders") })
		n.failMany("orders", 1000)

		*reads = 0
		beside := testing.AllocsPerRun(10, func() { n.due("orders") })
		time.Sleep(time.Minute) // Now all are due, but in another workflow.
		n.due("files")

		if *reads > 0 || beside > alone {
			t.Errorf("the polls have read %d records with %v allocations, want none with %v", *reads, beside, alone)
		}
	})
}

func TestDeliveryCostsTheSameBesideMessagesInFlight(t *testing.T) {
	withCountedReads(t, func(t *testing.T, n *tinyNode, reads *int) {
		n.due("orders")
		readsOfDelivery := func(id string) int {
			before := *reads
			n.deliver(call.Begin{Workflow: "orders", Message: id}, endsFailed)
			n.deliver(call.Begin{Workflow: "orders", Message: id}, endsDone)
			return *reads - before
		}

		alone := readsOfDelivery("first")
		n.failMany("orders", 1000)
		if beside := readsOfDelivery("second"); beside != alone || alone == 0 {
			t.Errorf("a delivery reads %d records beside 1,000 others, want the %d that it reads alone", beside, alone)
		}
	})
}

func TestSearchForWhatIsSetAsideDecodesNoOtherMessage(t *testing.T) {
	withMaster(t, func(t *testing.T, n *tinyNode) {
		givenUp := new(*endsFailed)
		givenUp.Counts = true
		n.deliver(call.Begin{Workflow: "orders", Message: "given up", Attempts: 1}, givenUp)
		n.deliver(call.Begin{Workflow: "audit", Message: "given up elsewhere", Attempts: 1}, givenUp)
		n.failMany("orders", 1000)

		var keys []string
		store := &ledgerStore{mirror: n.mirror}
		allocations := testing.AllocsPerRun(3, func() { keys, _ = store.Suspects(true) })
		slices.Sort(keys)
		if !slices.Equal(keys, []string{"given up", "given up elsewhere"}) || allocations > 50 {
			t.Errorf("the search finds %q with %v allocations, want the two that are given up with 50 at most",
				keys, allocations)
		}
	})
}

func TestAgendaTakesAtMost100BytesForEachMessage(t *testing.T) {
	withMaster(t, func(t *testing.T, n *tinyNode) {
		const count = 10_000
		for i := range count {
			n.interrupt("orders", fmt.Sprint(i))
		}
		time.Sleep(time.Minute)

		before := liveHeap()
		n.due("orders")
		perMessage := (liveHeap() - before) / count
		t.Logf("the agenda takes %.0f bytes for each message", perMessage)
		if perMessage > 100 {
			t.Error("want at most 100")
		}
	})
}

// A program may have a workflow for each of its customers, who come and go.
func TestAgendaOfAFormerWorkflowTakesLittleMemory(t *testing.T) {
	withMaster(t, func(t *testing.T, n *tinyNode) {
		const workflows, messages = 100, 100
		comeAndGo := func(workflow string) {
			n.failMany(workflow, messages)
			time.Sleep(time.Second)
			for _, due := range n.due(workflow) {
				succeeds(t, n.mirror.named.Remove(t.Context(), due.ID))
			}
		}

		// The first half fills the cache's log.
		var before float64
		for i := range 2 * workflows {
			if i == workflows {
				before = liveHeap()
			}
			comeAndGo(fmt.Sprint("customer-", i))
		}

		perWorkflow := (liveHeap() - before) / workflows
		t.Logf("a workflow leaves %.0f bytes behind", perWorkflow)
		if perWorkflow > 1500 {
			t.Error("want at most 1,500")
		}
	})
}

func TestOutlineHasWhatDecidesTheTurnAndAllocatesNothing(t *testing.T) {
	journal := record.Journal{
		Sender:  record.Sender{Fingerprint: "fingerprint"},
		Tries:   record.Tries{Open: true, Crashes: 2, Since: 17, Rested: time.Second},
		Effects: []record.Effect{{Name: "charge", ID: "first", Result: []byte("1")}, {Name: "charge", ID: "second"}},
		Earlier: []string{"ship"},
		Owed:    "refund",
	}
	m := codec.Envelope{
		ID: "o-17", Workflow: "orders", State: codec.InFlight, Attempts: 3, Error: "refused", Instance: "alpha",
		Steps: []codec.Step{{Name: "charge"}}, DoneBy: []string{"audit"}, Stamp: "stamp",
	}
	m.SetJournal(&record.Record{Journal: journal})
	value, err := m.MarshalBinary()
	succeeds(t, err)

	if allocations := testing.AllocsPerRun(10, func() { turnOf(value) }); allocations > 0 {
		t.Errorf("turnOf takes %v allocations, want none", allocations)
	}
	if turn, ok := turnOf(value); !ok || turn.Wait != 3*time.Second || turn.Rank != 2 {
		t.Errorf("turn = %+v, %v, want a wait of 3s and the rank 2", turn, ok)
	}

	// A value that is cut off anywhere gets the same turn as from a full decoding.
	for size := range value {
		r := codec.Load("o-17", value[:size])
		want, wantOK := r.Turn()
		wantOK = wantOK && r.Kind.IsMessage()
		if got, ok := turnOf(value[:size]); ok != wantOK || (ok && got != want) {
			t.Errorf("turn of the first %d bytes = %+v, %v, want %+v, %v", size, got, ok, want, wantOK)
		}
	}
}

// TestAgendaModel changes the messages of three real caches in each way that there is. After each change, the agenda of
// each copy has to list what a full scan finds. That includes the slaves, because a former master keeps its agendas.
func TestAgendaModel(t *testing.T) {
	t.Parallel()
	for seed := *firstHistory; seed < *firstHistory+*histories && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("history=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newAgendaModel(t, seed).run() })
		})
	}
}

type agendaModel struct {
	*tinyCluster
	dice   *rand.Rand
	master *tinyNode
	// saved has earlier versions of entries, which an import may bring back.
	saved []cache.Entry
	// compared counts the due messages that were compared, and diverged those that a deposed master had too.
	compared, diverged int
	// blocks has the entries that each version of a block has had.
	blocks map[blockVersion]map[string]cache.Entry
}

func newAgendaModel(t *testing.T, seed uint64) *agendaModel {
	c := newTinyCluster(t, func(cfg *cache.Config) {
		cfg.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 10, TimeToLive: 3 * time.Second}}
		cfg.MaxBytes = 16 << 20
		if seed%2 == 0 {
			cfg.Maps = &cache.Maps{}
		}
	})
	c.start("a")
	c.start("b")
	return &agendaModel{tinyCluster: c, dice: rand.New(rand.NewPCG(seed, 7)), master: c.elect(c.start("c"))}
}

func (m *agendaModel) run() {
	for round := range system.Count(2, 6) {
		m.changeOften(m.master)
		if round%2 == 0 {
			m.split(round)
		} else {
			m.restartMaster()
		}
	}

	if m.compared == 0 || m.diverged == 0 {
		m.t.Errorf("%d messages were compared, %d of them diverged, want some of each", m.compared, m.diverged)
	}
}

// split lets two masters change the same messages, and then the former one returns as a slave.
func (m *agendaModel) split(round int) {
	deposed := m.master
	others := m.near(deposed)
	for _, n := range others {
		m.fabric.Cut(deposed.cfg.Name, n.cfg.Name)
	}
	m.master = m.elect(others[m.dice.IntN(2)])
	m.changeOften(deposed, m.master)
	deposed.interrupt("orders", fmt.Sprint("revived-", round))
	if round == 2 && m.master.cfg.Maps == nil { // A map would refuse the entries, and evict none.
		m.overfill()
	}

	before := m.master.Status().Counters
	m.fabric.HealAll()
	m.follow(m.master)
	for range 10 {
		time.Sleep(time.Second)
		m.compare("the end of a split")
	}

	after := m.master.Status().Counters
	if after.Snapshots == before.Snapshots || after.Expirations == before.Expirations {
		m.t.Errorf("the counters went from %+v to %+v, want a snapshot and an expiry after a split", before, after)
	}
}

// overfill writes more than the cache has memory for, but fewer entries than the cache may keep.
func (m *agendaModel) overfill() {
	for i := range 9 {
		succeeds(m.t, m.master.mirror.named.Put(context.Background(), fmt.Sprint("large-", i), make([]byte, 900<<10)))
		m.compare("a large put")
	}

	if _, isKept := m.master.mirror.named.Get("large-0"); isKept {
		m.t.Error("the first large entry was not evicted")
	}
}

// restartMaster kills the master, which then reads its copy from the disk.
func (m *agendaModel) restartMaster() {
	killed := m.master
	successor := m.near(killed)[m.dice.IntN(2)]
	killed.stop()
	m.master = m.elect(successor)
	m.start(killed.cfg.Name)
	m.follow(m.master)
	m.compare("a restart")
}

func (m *agendaModel) changeOften(masters ...*tinyNode) {
	for range 80 {
		what := m.change(masters[m.dice.IntN(len(masters))])
		time.Sleep(time.Duration(m.dice.IntN(3)) * 50 * time.Millisecond)
		m.compare(what)
	}
}

// change changes one message on a master, and says how. Many changes are refused, which is no error.
func (m *agendaModel) change(n *tinyNode) (what string) {
	id := fmt.Sprint("o-", m.dice.IntN(12))
	workflow := []string{"orders", "audit"}[m.dice.IntN(2)]
	begin := call.Begin{Workflow: workflow, Message: id}
	named := n.mirror.named
	ctx := context.Background()

	changes := []struct {
		name string
		do   func()
	}{
		{"a failure", func() { n.due(workflow); n.deliver(begin, endsFailed) }},
		{"a success", func() { n.deliver(begin, endsDone) }},
		{"an eviction", func() { n.flood(call.Begin{Workflow: workflow, Message: id + "-"}, 11) }},
		{"a crash", func() { n.interrupt(workflow, id) }},
		{"a broker's message", func() { begin.Source = record.Ordered; n.deliver(begin, endsFailed) }},
		{"a retry", func() { _ = n.mirror.ledger.Cancel(id); _ = n.mirror.ledger.Retry(id) }},
		{"a removal", func() { _ = named.Remove(ctx, id) }},
		{"a put", func() {
			_ = named.Put(ctx, id, []byte("no message"))
			m.compare("a put")
			_ = named.Remove(ctx, id) // Otherwise no delivery could use the id again.
		}},
		{"a hook's message", func() { m.putMessage(n, Message{ID: id, Workflow: workflow, State: InFlight}) }},
		{"an amendment", func() { m.amend(n, id) }},
		{"an import", func() { m.importEarlierVersion(n) }},
	}

	change := changes[m.dice.IntN(len(changes))]
	change.do()
	return change.name + " of " + id
}

func (m *agendaModel) putMessage(n *tinyNode, msg Message) {
	value, err := msg.MarshalBinary()
	succeeds(m.t, err)
	succeeds(m.t, n.mirror.named.PutInFlight(context.Background(), msg.ID, value))
}

// amend changes the turn of a delivery's message, but not its age.
func (m *agendaModel) amend(n *tinyNode, id string) {
	store := &ledgerStore{mirror: n.mirror}
	r := store.Peek(id)
	r.Crashes++
	r.Rested = time.Duration(m.dice.IntN(1500)) * time.Millisecond
	store.amend(&r)
}

func (m *agendaModel) importEarlierVersion(n *tinyNode) {
	m.saved = append(m.saved, n.mirror.named.List("", 0, func(e *cache.Entry) bool { return e.InFlight })...)
	if len(m.saved) > 0 {
		e := m.saved[m.dice.IntN(len(m.saved))]
		succeeds(m.t, n.mirror.named.PutInFlight(context.Background(), e.Key, e.Value))
	}
}

// dueFacts is all of a record that the answer to a poll depends on.
type dueFacts struct {
	crashes uint32
	age     time.Duration
	key     string
	isOpen  bool
	since   int64
	firstMs int64
}

func factsOf(r *record.Record) dueFacts {
	facts := dueFacts{crashes: r.Crashes, age: r.Age, key: r.Key, isOpen: r.Open, since: r.Since}
	for _, attempt := range codec.StoryOf(r).Attempts {
		facts.firstMs = cmp.Or(facts.firstMs, attempt.Began)
	}
	return facts
}

func (m *agendaModel) compare(after string) {
	synctest.Wait()
	m.compareBlocks(m.master, after)
	for _, n := range m.nodes {
		for _, workflow := range []string{"orders", "audit"} {
			m.compareWorkflow(n, workflow, after)
		}
	}
}

func (m *agendaModel) compareWorkflow(n *tinyNode, workflow, after string) {
	store := &ledgerStore{mirror: n.mirror}
	isDue := func(r *record.Record) bool {
		turn, isResumable := r.Turn()
		return isResumable && r.Age >= turn.Wait
	}

	m.compareOutlines(store, workflow, after)

	var listed, scanned []dueFacts
	for r := range store.Due(workflow) {
		// The clock of a slave may have been set back. A master lists nothing early.
		if isDue(r) || n == m.master {
			listed = append(listed, factsOf(r))
		}
	}
	for r := range store.InFlight(workflow) {
		if isDue(&r) {
			scanned = append(scanned, factsOf(&r))
			if r.Diverged {
				m.diverged++
			}
		}
	}
	m.compared += len(scanned)

	// The order of messages with equal crashes and ages is free.
	inTurn := func(a, b dueFacts) int { return cmp.Or(cmp.Compare(a.crashes, b.crashes), cmp.Compare(b.age, a.age)) }
	byKey := func(a, b dueFacts) int { return cmp.Compare(a.key, b.key) }
	if !slices.IsSortedFunc(listed, inTurn) {
		m.t.Fatalf("after %s, the agenda of %s on %s is out of order: %+v", after, workflow, n.cfg.Name, listed)
	}

	slices.SortFunc(listed, byKey)
	slices.SortFunc(scanned, byKey)
	if !reflect.DeepEqual(listed, scanned) {
		m.t.Fatalf("after %s, the agenda of %s on %s has\n%+v, want\n%+v", after, workflow, n.cfg.Name, listed, scanned)
	}
}

func (m *agendaModel) compareOutlines(store *ledgerStore, workflow, after string) {
	var listed, scanned []string
	for r := range store.Outlines(workflow) {
		listed = append(listed, r.Key)
	}
	for r := range store.InFlight(workflow) {
		scanned = append(scanned, r.Key)
	}

	slices.Sort(listed)
	slices.Sort(scanned)
	if !slices.Equal(listed, scanned) {
		m.t.Fatalf("after %s, the outlines of %s are %q, want %q", after, workflow, listed, scanned)
	}
}

type blockVersion struct {
	epoch, version uint64
	block          int
}

// compareBlocks checks that the blocks have all keys in flight, and that none has changed without a new version.
func (m *agendaModel) compareBlocks(n *tinyNode, after string) {
	if m.blocks == nil {
		m.blocks = map[blockVersion]map[string]cache.Entry{}
	}

	count := 0
	for block, version := range n.mirror.agenda.Versions() {
		keys, _, _ := n.mirror.agenda.Keys(block)
		count += len(keys)

		at := blockVersion{n.Pos().Epoch, version, block}
		before, isKnown := m.blocks[at]
		m.blocks[at] = map[string]cache.Entry{}
		for _, key := range keys {
			e, _ := n.mirror.named.Message(key)
			m.blocks[at][key] = e

			hasDiverged := e.Orphan != nil && before[key].Orphan == nil
			if isKnown && (len(keys) != len(before) || e.N != before[key].N || hasDiverged) {
				m.t.Fatalf("after %s, the block of %s has changed, but its version has not", after, key)
			}
		}
	}

	if want := len(n.mirror.named.InFlightKeys()); count != want {
		m.t.Fatalf("after %s, the blocks have %d keys, want %d", after, count, want)
	}
}
