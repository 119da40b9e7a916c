package cache

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// plant changes one copy behind the log's back.
func (i *instance) plant(key, value string) {
	i.withReplica(func(r *replica) {
		t := r.tables[0]
		e := t.get(key)
		switch {
		case value == "":
			t.remove(e)
		case e != nil:
			t.set(e, key, []byte(value), e.recordNumber, e.writtenAt, e.inFlight)
		default:
			t.set(nil, key, []byte(value), 2, 0, asFinished)
		}
	})
}

// comparisonOf returns a comparison in progress that has these copies.
func comparisonOf(copies []cachetypes.ComparedCopy) *comparison {
	a := &comparison{}
	for _, p := range copies {
		a.copies = append(a.copies, comparedCopy{ComparedCopy: p})
	}
	return a
}

func comparisonText(a *cachetypes.Comparison) string {
	var b strings.Builder
	fmt.Fprintf(&b, "equal %v", a.Equal)
	for _, p := range a.Copies {
		if p.Fault != "" {
			fmt.Fprintf(&b, "; %s: %s", p.Instance, p.Fault)
		}
	}
	for _, d := range a.Differing {
		fmt.Fprintf(&b, "; %s", d.Key)
		for i, v := range d.Versions {
			switch {
			case v.Seq == 0:
				fmt.Fprintf(&b, " %s-", a.Copies[i].Instance)
			default:
				fmt.Fprintf(&b, " %s%d", a.Copies[i].Instance, v.Size)
			}
		}
	}
	return b.String()
}

// Compare finds equal copies equal, and otherwise lists each differing key with its version on each instance.
func TestCompare(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		a, b, c := sim.startThree(nil)
		for i := range 1000 {
			a.put(fmt.Sprintf("k%03d", i), "value")
		}
		awaitSameCopy(t, a, b, c)

		for _, i := range []*instance{a, b, c} {
			got := i.compare()
			if len(got.Copies) != 3 || comparisonText(got) != "equal true" || got.Copies[0].Digest == "" ||
				got.Copies[0].Entries != 1000 || got.Seq != a.Pos().N {
				t.Fatalf("%s: comparison = %+v, want 3 equal copies of 1000 entries at %v", i.cfg.Name, got, a.Pos())
			}
		}

		// The slaves' copies are altered without a record. An empty value removes the entry.
		b.plant("k001", "other value")
		b.plant("k002", "")
		c.plant("k001", "")
		c.plant("new", "x")
		c.plant("k003", "VALUE") // of the same size

		// In these texts "b11" is a value of 11 bytes on b, and "c-" is a missing entry on c.
		for _, tt := range []struct {
			asked *instance
			want  string
		}{
			{a, "equal false; k001 a5 b11 c-; k002 a5 b- c5; k003 a5 b5 c5; new a- b- c1"},
			{b, "equal false; k001 b11 a5 c-; k002 b- a5 c5; k003 b5 a5 c5; new b- a- c1"},
		} {
			if text := comparisonText(tt.asked.compare()); text != tt.want {
				t.Errorf("%s: %s\nwant %s", tt.asked.cfg.Name, text, tt.want)
			}
		}

		i := slices.IndexFunc(a.compare().Differing, func(d cachetypes.Difference) bool { return d.Key == "k003" })
		d := a.compare().Differing[i]
		if d.Versions[1].Sum == d.Versions[2].Sum || d.Versions[1].Seq != d.Versions[2].Seq {
			t.Errorf("difference = %+v, want the same record with different sums on b and c", d)
		}
	})
}

// A comparison omits a dead instance whose restart has answered. It keeps one with the same name at another address.
func TestCompareAfterRestart(t *testing.T) {
	result := comparisonOf([]cachetypes.ComparedCopy{
		{Instance: "a"}, {Instance: "a", Fault: "dead"}, {Instance: "b", Fault: "dead"}, {Instance: "b"},
		{Instance: "c", Fault: "dead"}, {Instance: "b", Fault: "a clone"},
	})
	result.Equal = true
	result.copies[5].addr = netip.MustParseAddrPort("10.0.0.9:1")

	result.dropEndedPeers()
	if len(result.copies) != 4 || comparisonText(result.result()) != "equal true; c: dead; b: a clone" {
		t.Errorf("copies = %+v, want the live a and b, the dead c, and the clone", result.copies)
	}
}

// A stopping instance can end before its next round of gossip. Rounds have a random phase, so the test stops many.
func TestCompareLeavesOutAPeerThatHasJustStopped(t *testing.T) {
	t.Parallel()
	for range 20 {
		gossipBubble(t, func(t *testing.T, n *gossipNet) {
			a := gossipStart(t, n.host(1), 1, nil)
			b := gossipStart(t, n.host(2), 2, gossipPeers("10.0.0.1:7000"))
			defer a.stop()
			defer b.stop()

			master := &instance{Cache: a.Cache, t: t}
			master.promote(1)
			passTime(2 * time.Second)
			a.wantSees(2)

			b.stop()
			if got := master.compare(); len(got.Copies) != 1 {
				t.Errorf("comparison = %s, want only the master's copy", comparisonText(got))
			}
		})
	}
}

// rememberFew lets a sender remember only one frame of numbers. The limit holds for the whole process, so the
// test must not run beside others.
func rememberFew(t *testing.T) {
	was := maxReusedEntries
	maxReusedEntries = 0
	t.Cleanup(func() { maxReusedEntries = was }) // when the instances are closed
}

// If a cache has more entries than the sender remembers, equal entries are sent too. They are not reported as
// different.
func TestCompareMany(t *testing.T) {
	rememberFew(t)
	simulate(t, func(t *testing.T, sim *simulation) {
		a, b, c := sim.startThree(nil)
		for i := range 10_000 { // more than one frame of numbers
			a.put(fmt.Sprintf("k%04d", i), "value")
		}
		awaitSameCopy(t, a, b, c)

		b.plant("k0001", "other value")

		// The text has the size of the value on each instance.
		if got := comparisonText(a.compare()); got != "equal false; k0001 a5 b11 c5" {
			t.Errorf("comparison = %.300s, want only k0001 to differ, on b", got)
		}
	})
}

// While the master writes, the copies are compared at a common record, and only lasting differences are reported.
func TestCompareUnderLoad(t *testing.T) {
	system.Bulky(t)
	system.MostlyWaits(t)
	compareUnderLoad(t)
}

// An entry that is sent although it is alike is no difference, even if the master has changed it since.
func TestCompareManyUnderLoad(t *testing.T) {
	effort.Bulky(t)
	rememberFew(t)
	compareUnderLoad(t)
}

func compareUnderLoad(t *testing.T) {
	entries := system.Count(1000, 3000)
	a, b, c := startThree(t, nil)
	for i := range entries {
		a.put(fmt.Sprintf("k%04d", i), "value")
	}

	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	load.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprintf("k%04d", 100+i*7%(entries-100))
			if i%3 == 0 {
				_ = a.named().Remove(ctx, key)
			} else {
				_ = a.named().Put(ctx, key, []byte(key))
			}
		}
	})
	defer load.Wait()
	defer stop()

	for _, i := range []*instance{a, b, c} {
		before := i.Pos().N
		got := i.compare()
		after := i.Pos().N

		if comparisonText(got) != "equal true" {
			t.Errorf("%s: comparison = %.1000s, want equal copies", i.cfg.Name, comparisonText(got))
		}
		if got.Seq < before || got.Seq > after {
			t.Errorf("%s: the copies were compared at record %d, want %d to %d", i.cfg.Name, got.Seq, before, after)
		}
	}

	await(t, "b has k0001", func() bool { _, ok := b.named().Get("k0001"); return ok })
	b.plant("k0001", "another")
	planted := b.Pos().N // A copy that lags could compare at a record from before the change.
	await(t, "c is past the change", func() bool { return c.Pos().N > planted })
	for i, want := range map[*instance]string{a: "equal false; k0001 a5 b7 c5", b: "equal false; k0001 b7 a5 c5",
		c: "equal false; k0001 c5 a5 b7"} {
		if got := comparisonText(i.compare()); got != want {
			t.Errorf("%s: %.1000s, want %s", i.cfg.Name, got, want)
		}
	}
}

// Only a hello that compares has a newer version. Compare reports a peer that refuses it, or sends no digest.
func TestComparisonNamesThePeersFault(t *testing.T) {
	for m := modeFollow; m <= modeCompare; m++ {
		if v := (hello{mode: m}).marshal()[0]; (v == protocolVersion) != (m != modeCompare) {
			t.Errorf("mode %d has version %d, want %d in all modes but modeCompare", m, v, protocolVersion)
		}
	}

	// A peer gives these answers in turn.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	answers := []struct {
		frame []byte
		fault string
	}{
		{frame.New(frame.Refuse, []byte{refusalCode(errVersion)}), "another version"},
		{frame.New(frame.Welcome, welcome{}.marshal()), "malformed"}, // without any digest
	}

	go func() {
		for _, a := range answers {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _, _ = frame.NewReader(conn, maxHello).Next() // the magic makes it a damaged one
			_, _ = conn.Write(a.frame)
			_ = conn.Close()
		}
	}()

	a := start(t, "a", nil)
	a.promote(1)
	for _, answer := range answers {
		p := comparedCopy{addr: netip.MustParseAddrPort(l.Addr().String())}
		a.named().fetchDigests(t.Context(), &p)
		if !strings.Contains(p.Fault, answer.fault) {
			t.Errorf("the fault is %q, want %s", p.Fault, answer.fault)
		}
	}
}

// Compare fails before there is a master. Later it notes that a peer which follows no master is at record 0, and does
// not count that as a difference.
func TestCompareNewcomer(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		master := sim.start("a", nil)
		if _, err := master.named().Compare(t.Context()); err == nil || !strings.Contains(err.Error(), "no master") {
			t.Errorf("Compare before the first master = %v, want an error that says so", err)
		}

		master.promote(1)
		newcomer := sim.start("b", func(cfg *Config) { cfg.Peers = []string{master.Addr().String()} })
		await(t, "a sees b", func() bool { return master.Status().Members == 2 })

		if got := comparisonText(master.compare()); got != "equal true; b: its copy is at record 0" {
			t.Errorf("comparison = %q, want it to be equal, with b at record 0", got)
		}
		if n := newcomer.Status().Counters.RefusedMalformed; n != 0 {
			t.Errorf("b refused %d questions as malformed", n)
		}
	})
}

func TestSearchForDifferencesSkipsACopyThatHasNotAnswered(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	const reason = "its copy is at record 0"
	result := comparisonOf([]cachetypes.ComparedCopy{{Digest: "1"}, {Fault: reason}})
	result.copies[1].addr = a.Addr()

	a.named().findDifferences(t.Context(), result)
	if got := result.copies[1].Fault; got != reason {
		t.Errorf("fault after the search = %q, want %q", got, reason)
	}
}

// rigPeerAt returns the answer of a peer whose log ends at the given record.
func rigPeerAt(last uint64, frames ...[]byte) []byte {
	return append(frame.New(frame.Welcome, welcome{lastRecord: last}.marshal()), slices.Concat(frames...)...)
}

// searchPeer searches for the differences to one peer, whose digest differs at the present position.
func (i *instance) searchPeer() *cachetypes.Comparison {
	copies := []cachetypes.ComparedCopy{{Instance: "a", Digest: "1"}, {Instance: "b", Digest: "2"}}
	result := comparisonOf(copies)
	result.Seq = i.Pos().N
	i.named().findDifferences(i.t.Context(), result)
	return result.result()
}

func TestCompareRefusesACacheWhoseCopiesNeedNotBeEqual(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *replica)
		err    string
	}{
		"partly replicated": {func(r *replica) { r.tables[0].partlyReplicated = true }, "does not replicate all"},
		"never written":     {func(r *replica) { r.tablesByIndex = nil }, "no master has written"},
		"not in the log":    {func(r *replica) { r.tables[0].declaredInLog = false }, errUndeclared.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			a := comparingRig(t)
			a.withReplica(c.change)

			_, err := a.named().Compare(t.Context())
			wantErrorText(t, err, c.err)
		})
	}
}

// The first dial fails. A second one would be answered, so the unchanged error shows that there is none.
func TestPeerThatHasFailedIsNotAskedForItsDigestsAgain(t *testing.T) {
	a := comparingRig(t)
	a.answerDials(nil, rigPeerAt(0))

	var peer comparedCopy
	for try := range 2 {
		a.named().fetchDigests(t.Context(), &peer)
		if peer.Fault != errPeerDown.Error() {
			t.Errorf("error after try %d = %q, want %q", try, peer.Fault, errPeerDown)
		}
	}
}

// The local copy has digests for the records 10 and 20. Records before the start of the comparison do not count. The
// choice is complete if each copy has a digest for the chosen record, or has failed.
func TestCopiesAreComparedAtTheLatestPositionThatMostShare(t *testing.T) {
	digestsAt := func(records ...uint64) (p comparedCopy) {
		for _, n := range records {
			p.digests = append(p.digests, digest{Pos: Pos{Epoch: 1, N: n}})
		}
		return p
	}
	failed := comparedCopy{ComparedCopy: cachetypes.ComparedCopy{Fault: "down"}}
	for name, c := range map[string]struct {
		peer         comparedCopy
		start, want  uint64
		wantComplete bool
	}{
		"both are shared":              {digestsAt(10, 20), 10, 20, true},
		"the earlier one is shared":    {digestsAt(10, 15), 10, 10, true},
		"only one before the start is": {digestsAt(10, 15), 11, 20, false},
		"the peer has failed":          {failed, 10, 20, true},
	} {
		t.Run(name, func(t *testing.T) {
			result := comparison{copies: []comparedCopy{digestsAt(10, 20), c.peer}}
			complete := result.choosePosition(Pos{Epoch: 1, N: c.start})
			if result.Seq != c.want || complete != c.wantComplete {
				t.Errorf("record %d, complete: %v; want %d and %v", result.Seq, complete, c.want, c.wantComplete)
			}
		})
	}
}

// The peer b reports that it lacks the local entry k. In the result, "k a1 b-" means that k has one byte on a, and is
// missing on b.
func TestSearchListsAnEntryThatThePeerLacksUnlessItHasChangedHereSince(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(a *instance)
		want      string
	}{
		"unchanged": {func(*instance) {}, "equal false; k a1 b-"},
		"updated":   {func(a *instance) { a.write("w", asFinished, "k") }, "equal false"},
		"removed":   {func(a *instance) { a.must(a.named().Remove(a.t.Context(), "k")) }, "equal false"},
	} {
		t.Run(name, func(t *testing.T) {
			a := comparingRig(t)
			gone, _ := appendRecordNumbers(nil, []uint64{a.local.tables[0].peek("k").contentHash()})
			a.answerDialsWith(func() []byte {
				c.meanwhile(a)
				return rigPeerAt(a.Pos().N, frame.New(frame.Gone, gone), frame.New(frame.End, nil))
			})

			if got := comparisonText(a.searchPeer()); got != c.want {
				t.Errorf("result = %q, want %q", got, c.want)
			}
		})
	}
}

// The local copy has k=v, and the peer b sends its own version. One that was written after the compared record is no
// difference. In the result, "k a1 b5" means that k has one byte on a, and five on b.
func TestSearchListsAnEntryOfThePeerOnlyIfItDiffersForGood(t *testing.T) {
	for name, c := range map[string]struct {
		later uint64 // how many records after the local entry the peer's entry was written
		value string
		want  string
	}{
		"another value":                {0, "other", "equal false; k a1 b5"},
		"written after the comparison": {1, "other", "equal false"},
		"the same value":               {0, "v", "equal false"},
	} {
		t.Run(name, func(t *testing.T) {
			a := comparingRig(t)
			entry := snapshotEntryBytes(a.Pos().N+c.later, recordOfPut("k", c.value))
			a.answerDials(rigPeerAt(a.Pos().N, frame.New(frame.Snapshot, entry), frame.New(frame.End, nil)))

			if got := comparisonText(a.searchPeer()); got != c.want {
				t.Errorf("result = %q, want %q", got, c.want)
			}
		})
	}
}

func TestSearchDoesNotListAnEntryThatHasArrivedHereMeanwhile(t *testing.T) {
	a := comparingRig(t)
	a.answerDialsWith(func() []byte {
		a.write("v", asFinished, "late")
		entry := snapshotEntryBytes(a.Pos().N, recordOfPut("late", "v"))
		return rigPeerAt(a.Pos().N, frame.New(frame.Snapshot, entry), frame.New(frame.End, nil))
	})

	result := comparisonOf([]cachetypes.ComparedCopy{{Digest: "1"}, {Digest: "2"}})
	result.Seq = a.Pos().N + 1
	a.named().findDifferences(t.Context(), result)
	if len(result.Differing) > 0 {
		t.Errorf("differences = %+v, want none", result.Differing)
	}
}

// The peer reports two hashes as missing. One is that of an unreplicated entry, which has the record number 0, and the
// other matches no entry. Neither is a difference.
func TestSearchIgnoresLocalEntriesAndUnknownHashes(t *testing.T) {
	a := comparingRig(t)
	local := a.local.tables[0].set(nil, "local", []byte("v"), 0, 0, asFinished)
	hashes := []uint64{local.contentHash(), 1<<64 - 1}
	gone, _ := appendRecordNumbers(nil, hashes)
	a.answerDials(rigPeerAt(a.Pos().N, frame.New(frame.Gone, gone), frame.New(frame.End, nil)))

	if got := comparisonText(a.searchPeer()); got != "equal false" {
		t.Errorf("result = %q, want no entry and no error", got)
	}
}

func TestSearchListsALimitedNumberOfDifferences(t *testing.T) {
	a := comparingRig(t)
	var entries []byte
	for n := range maxListedDifferences + 1 {
		entries = append(entries, snapshotEntryBytes(1, recordOfPut(fmt.Sprint(n), "v"))...)
	}
	a.answerDials(rigPeerAt(a.Pos().N, frame.New(frame.Snapshot, entries), frame.New(frame.End, nil)))

	if got := a.searchPeer(); len(got.Differing) != maxListedDifferences || !got.More {
		t.Errorf("%d differences, more: %v; want %d and true", len(got.Differing), got.More, maxListedDifferences)
	}
}

func TestSearchSkipsAPeerWithTheSameDigest(t *testing.T) {
	a := comparingRig(t)
	a.answerDials(nil)
	result := comparisonOf([]cachetypes.ComparedCopy{{Digest: "1"}, {Digest: "1"}})

	a.named().findDifferences(t.Context(), result)
	if got := result.copies[1].Fault; got != "" {
		t.Errorf("error of the peer = %q, want that it was not dialled", got)
	}
}

// The search for differing entries dials a lagging peer again, and waits if the local copy lags. Each case lists the
// peer's answers to successive dials, and the error that the result should have for that peer.
func TestSearchWaitsForBothCopiesAndReportsWhyItWasInterrupted(t *testing.T) {
	const ahead = 100 // This record is beyond the end of the local log.
	end := frame.New(frame.End, nil)
	for name, c := range map[string]struct {
		answers [][]byte
		fault   string
	}{
		"the peer is down":        {[][]byte{nil}, errPeerDown.Error()},
		"the peer catches up":     {[][]byte{rigPeerAt(1), rigPeerAt(ahead, end)}, ""},
		"the peer stays behind":   {[][]byte{rigPeerAt(1, end)}, "did not catch up"},
		"this copy stays behind":  {[][]byte{rigPeerAt(ahead, snapshotEndFrame(ahead), end)}, "did not catch up"},
		"the stream breaks":       {[][]byte{rigPeerAt(ahead)}, "interrupted: EOF"},
		"a short end of snapshot": {[][]byte{rigPeerAt(ahead, frame.New(frame.Snapped, []byte{1}), end)}, ""},
		"a frame of another kind": {[][]byte{rigPeerAt(ahead, frame.New(frame.Live, []byte("12345678")), end)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := comparingRig(t)
				a.answerDials(c.answers...)
				if got := a.searchPeer().Copies[1].Fault; !textMatches(got, c.fault) {
					t.Errorf("error of the peer = %q, want %q", got, c.fault)
				}
			})
		})
	}
}

// Of the master's three peers, b has another value, c agrees, and d has no records. The result lists one difference,
// and notes that d lags.
func TestComparisonIsEqualOnlyIfEachPeerThatHasCaughtUpAgrees(t *testing.T) {
	gossipBubble(t, func(t *testing.T, network *gossipNet) {
		var all []*instance
		for i, name := range []string{"a", "b", "c", "d"} {
			peer := start(t, name, func(cfg *Config) {
				cfg.Network = network.host(byte(i + 1))
				cfg.SocketTimeout = time.Hour // No ping makes a slave repair its copy.
				cfg.MaxBytes = lowestMaxBytes
			})
			defer peer.stop()
			all = append(all, peer)
		}

		// The instance d follows no master.
		a, b, c := all[0], all[1], all[2]
		for _, peer := range all[1:] {
			peer.Learn(a.Addr())
		}
		a.promote(1)
		a.put("k", "v")
		a.lead(1, b, c)
		await(t, "a has found its peers", func() bool { return a.Status().Members == len(all) })
		awaitSameCopy(t, a, b, c)

		b.plant("k", "other")
		result := a.compare()

		// The text may begin with errors from the file checks of b and c, because a net.Pipe refuses a deadline once
		// its other end is closed. It ends with a version for d, which means nothing, because d was not compared.
		got := comparisonText(result)
		const want = "; d: its copy is at record 0; k a1 b5 c1 "
		if result.Equal || len(result.Differing) != 1 || !strings.Contains(got, want) {
			t.Errorf("result = %q, want unequal copies and %q", got, want)
		}
	})
}
