package cache

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/port"
)

var errRigPeer = errors.New("the peer is down")

// dialRigPeer replaces the network. Each connection receives what answer returns, and fails if that is nil.
func (r *diskRig) dialRigPeer(answer func() []byte) {
	r.dialer = port.NewDialer(func(context.Context, netip.AddrPort) (net.Conn, error) {
		b := answer()
		if b == nil {
			return nil, errRigPeer
		}

		conn := &rigConn{}
		conn.answer.Reset(b)
		return conn, nil
	})
}

// answerDials makes the connections receive these answers in turn. The last one is repeated.
func (r *diskRig) answerDials(answers ...[]byte) {
	r.dialRigPeer(func() []byte {
		answer := answers[0]
		if len(answers) > 1 {
			answers = answers[1:]
		}
		return answer
	})
}

// rigPeerAt returns the answer of a peer whose log ends at the given record.
func rigPeerAt(last uint64, frames ...[]byte) []byte {
	return append(frame.New(frame.Welcome, welcome{lastRecord: last}.marshal()), slices.Concat(frames...)...)
}

// comparingRig returns a master without a file, and with the entry k=v.
func comparingRig(t *testing.T) *diskRig {
	t.Helper()
	a := openDiskRig(t, "")
	a.promote(1)
	a.write("v", false, "k")
	return a
}

// searchPeer searches for the differences to one peer, whose digest differs at the present position.
func (r *diskRig) searchPeer() *Comparison {
	copies := []ComparedCopy{{Instance: "a", Digest: "1"}, {Instance: "b", Digest: "2"}}
	result := &Comparison{Seq: r.Pos().N, Copies: copies}
	r.named().findDifferences(r.t.Context(), result)
	return result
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
			a.mu1(c.change)

			_, err := a.named().Compare(t.Context())
			wantRigError(t, err, c.err)
		})
	}
}

func TestPeerThatHasFailedIsNotAskedForItsDigestsAgain(t *testing.T) {
	a := comparingRig(t)
	a.answerDials(nil, rigPeerAt(0))

	var peer ComparedCopy
	for try := range 2 {
		a.named().fetchDigests(t.Context(), &peer)
		if peer.Fault != errRigPeer.Error() {
			t.Errorf("error after try %d = %q, want %q", try, peer.Fault, errRigPeer)
		}
	}
}

func TestCopiesAreComparedAtTheLatestPositionThatMostShare(t *testing.T) {
	at := func(records ...uint64) (p ComparedCopy) {
		for _, n := range records {
			p.digests = append(p.digests, digest{Pos: Pos{1, n}})
		}
		return p
	}
	for name, c := range map[string]struct {
		peer        ComparedCopy
		start, want uint64
		all         bool
	}{
		"both are shared":              {at(10, 20), 10, 20, true},
		"the earlier one is shared":    {at(10, 15), 10, 10, true},
		"only one before the start is": {at(10, 15), 11, 20, false},
		"the peer has failed":          {ComparedCopy{Fault: "down"}, 10, 20, true},
	} {
		result := Comparison{Copies: []ComparedCopy{at(10, 20), c.peer}}
		if all := result.choosePosition(Pos{1, c.start}); result.Seq != c.want || all != c.all {
			t.Errorf("%s: record %d, complete: %v; want %d and %v", name, result.Seq, all, c.want, c.all)
		}
	}
}

func TestSearchListsAnEntryThatThePeerLacksUnlessItHasChangedHereSince(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(a *diskRig)
		want      string
	}{
		"unchanged": {func(*diskRig) {}, "equal false; k a1 b-"},
		"updated":   {func(a *diskRig) { a.write("w", false, "k") }, "equal false"},
		"removed":   {func(a *diskRig) { a.check(a.named().Remove(a.t.Context(), "k")) }, "equal false"},
	} {
		t.Run(name, func(t *testing.T) {
			a := comparingRig(t)
			gone, _ := appendRecordNumbers(nil, []uint64{a.local.tables[0].peek("k").contentHash()})
			a.dialRigPeer(func() []byte {
				c.meanwhile(a)
				return rigPeerAt(a.Pos().N, frame.New(frame.Gone, gone), frame.New(frame.End, nil))
			})

			if got := a.searchPeer().text(); got != c.want {
				t.Errorf("result = %q, want %q", got, c.want)
			}
		})
	}
}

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
			entry := madeEntry(a.Pos().N+c.later, madePut("k", c.value))
			a.answerDials(rigPeerAt(a.Pos().N, frame.New(frame.Snapshot, entry), frame.New(frame.End, nil)))

			if got := a.searchPeer().text(); got != c.want {
				t.Errorf("result = %q, want %q", got, c.want)
			}
		})
	}
}

func TestSearchDoesNotListAnEntryThatHasArrivedHereMeanwhile(t *testing.T) {
	a := comparingRig(t)
	a.dialRigPeer(func() []byte {
		a.write("v", false, "late")
		entry := madeEntry(a.Pos().N, madePut("late", "v"))
		return rigPeerAt(a.Pos().N, frame.New(frame.Snapshot, entry), frame.New(frame.End, nil))
	})

	result := &Comparison{Seq: a.Pos().N + 1, Copies: []ComparedCopy{{Digest: "1"}, {Digest: "2"}}}
	a.named().findDifferences(t.Context(), result)
	if len(result.Differing) > 0 {
		t.Errorf("differences = %+v, want none", result.Differing)
	}
}

func TestSearchIgnoresLocalEntriesAndUnknownHashes(t *testing.T) {
	a := comparingRig(t)
	local := a.local.tables[0].set(nil, "local", []byte("v"), 0, 0, false)
	hashes := []uint64{local.contentHash(), 1<<64 - 1}
	gone, _ := appendRecordNumbers(nil, hashes)
	a.answerDials(rigPeerAt(a.Pos().N, frame.New(frame.Gone, gone), frame.New(frame.End, nil)))

	if got := a.searchPeer().text(); got != "equal false" {
		t.Errorf("result = %q, want no entry and no error", got)
	}
}

func TestSearchListsALimitedNumberOfDifferences(t *testing.T) {
	a := comparingRig(t)
	var entries []byte
	for n := range maxListedDifferences + 1 {
		entries = append(entries, madeEntry(1, madePut(fmt.Sprint(n), "v"))...)
	}
	a.answerDials(rigPeerAt(a.Pos().N, frame.New(frame.Snapshot, entries), frame.New(frame.End, nil)))

	if got := a.searchPeer(); len(got.Differing) != maxListedDifferences || !got.More {
		t.Errorf("%d differences, more: %v; want %d and true", len(got.Differing), got.More, maxListedDifferences)
	}
}

func TestSearchSkipsAPeerWithTheSameDigest(t *testing.T) {
	a := comparingRig(t)
	a.answerDials(nil)
	result := &Comparison{Copies: []ComparedCopy{{Digest: "1"}, {Digest: "1"}}}

	a.named().findDifferences(t.Context(), result)
	if got := result.Copies[1].Fault; got != "" {
		t.Errorf("error of the peer = %q, want that it was not dialled", got)
	}
}

func TestSearchWaitsForBothCopiesAndReportsWhyItWasInterrupted(t *testing.T) {
	const ahead = 100 // This record is beyond the end of the local log.
	end := frame.New(frame.End, nil)
	for name, c := range map[string]struct {
		answers [][]byte
		fault   string
	}{
		"the peer is down":        {[][]byte{nil}, errRigPeer.Error()},
		"the peer catches up":     {[][]byte{rigPeerAt(1), rigPeerAt(ahead, end)}, ""},
		"the peer stays behind":   {[][]byte{rigPeerAt(1, end)}, "did not catch up"},
		"this copy stays behind":  {[][]byte{rigPeerAt(ahead, madeSnapshotEnd(ahead), end)}, "did not catch up"},
		"the stream breaks":       {[][]byte{rigPeerAt(ahead)}, "interrupted: EOF"},
		"a short end of snapshot": {[][]byte{rigPeerAt(ahead, frame.New(frame.Snapped, []byte{1}), end)}, ""},
		"a frame of another kind": {[][]byte{rigPeerAt(ahead, frame.New(frame.Live, []byte("12345678")), end)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := comparingRig(t)
				a.answerDials(c.answers...)
				if got := a.searchPeer().Copies[1].Fault; !rigTextMatches(got, c.fault) {
					t.Errorf("error of the peer = %q, want %q", got, c.fault)
				}
			})
		})
	}
}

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
		same(t, a, b, c)

		b.plant("k", "other")
		result := a.compare()

		// The text may begin with errors from the file checks of b and c, because a net.Pipe refuses a deadline once
		// its other end is closed. It ends with a version for d, which means nothing, because d was not compared.
		got := result.text()
		const want = "; d: its copy is at record 0; k a1 b5 c1 "
		if result.Equal || len(result.Differing) != 1 || !strings.Contains(got, want) {
			t.Errorf("result = %q, want unequal copies and %q", got, want)
		}
	})
}
