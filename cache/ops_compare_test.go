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
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// three are a master and two slaves that know each other. Pings are rare, so that
// no slave finds out by itself that its copy is another.
func three(t *testing.T, change func(*Config)) (a, b, c *instance) {
	t.Helper()
	conf := func(peers ...*instance) func(*Config) {
		return func(cfg *Config) {
			cfg.SocketTimeout = 10 * time.Minute
			for _, p := range peers {
				cfg.Peers = append(cfg.Peers, p.Addr().String())
			}
			if change != nil {
				change(cfg)
			}
		}
	}
	a = start(t, "a", conf())
	b = start(t, "b", conf(a))
	c = start(t, "c", conf(a))
	a.promote(1)
	for _, s := range []*instance{b, c} {
		s.Follow(a.term(1), a.Addr())
	}
	for _, i := range []*instance{a, b, c} {
		await(t, i.cfg.Name+" sees the others", func() bool { return i.Status().Members == 3 })
	}
	return a, b, c
}

// plant changes one copy behind the log's back.
func (i *instance) plant(key, value string) {
	i.mu1(func(r *replica) {
		t := r.tables[0]
		e := t.get(key)
		switch {
		case value == "":
			t.remove(e)
		case e != nil:
			t.set(e, key, []byte(value), e.recordNumber, e.writtenAt, e.inFlight)
		default:
			t.set(nil, key, []byte(value), 2, 0, false)
		}
	})
}

func (a *Comparison) text() string {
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

func (i *instance) compare() *Comparison {
	i.t.Helper()
	a, err := i.named().Compare(i.t.Context())
	if err != nil {
		i.t.Fatal(err)
	}
	return a
}

func TestCompare(t *testing.T) {
	system.MostlyWaits(t)
	a, b, c := three(t, nil)
	for i := range 1000 {
		a.put(fmt.Sprintf("k%03d", i), "value")
	}
	same(t, a, b, c)
	for _, i := range []*instance{a, b, c} {
		got := i.compare()
		if len(got.Copies) != 3 || got.text() != "equal true" || got.Copies[0].Digest == "" || got.Copies[0].Entries != 1000 || got.Seq != a.Pos().N {
			t.Fatalf("%s: comparison = %+v, want 3 equal copies of 1000 entries at %v", i.cfg.Name, got, a.Pos())
		}
	}
	b.plant("k001", "other value")
	b.plant("k002", "")
	c.plant("k001", "")
	c.plant("new", "x")
	c.plant("k003", "VALUE") // of the same size
	for _, tt := range []struct {
		asked *instance
		want  string
	}{
		{a, "equal false; k001 a5 b11 c-; k002 a5 b- c5; k003 a5 b5 c5; new a- b- c1"},
		{b, "equal false; k001 b11 a5 c-; k002 b- a5 c5; k003 b5 a5 c5; new b- a- c1"},
	} {
		if text := tt.asked.compare().text(); text != tt.want {
			t.Errorf("%s: %s\nwant %s", tt.asked.cfg.Name, text, tt.want)
		}
	}
	i := slices.IndexFunc(a.compare().Differing, func(d Difference) bool { return d.Key == "k003" })
	if d := a.compare().Differing[i]; d.Versions[1].Sum == d.Versions[2].Sum || d.Versions[1].Seq != d.Versions[2].Seq {
		t.Errorf("another value of the same size: %+v", d)
	}
}

// A dead process is no fault once its successor answers, but a clone on another machine is.
func TestCompareAfterRestart(t *testing.T) {
	a := Comparison{Equal: true, Copies: []ComparedCopy{
		{Instance: "a"}, {Instance: "a", Fault: "dead"}, {Instance: "b", Fault: "dead"}, {Instance: "b"},
		{Instance: "c", Fault: "dead"}, {Instance: "b", Fault: "a clone", addr: netip.MustParseAddrPort("10.0.0.9:1")},
	}}
	if a.dropRestartedPeers(); len(a.Copies) != 4 || a.text() != "equal true; c: dead; b: a clone" {
		t.Errorf("the copies are %+v", a.Copies)
	}
}

// rememberFew lets a sender remember only one frame of numbers. The limit holds for the whole process, so the
// test must not run beside others.
func rememberFew(t *testing.T) {
	was := maxReusedEntries
	maxReusedEntries = 0
	t.Cleanup(func() { maxReusedEntries = was }) // when the instances are closed
}

// Of a cache with more entries than a sender remembers, those that are alike are sent
// too, and make no difference.
func TestCompareMany(t *testing.T) {
	rememberFew(t)
	a, b, c := three(t, nil)
	for i := range 10_000 { // more than one frame of numbers
		a.put(fmt.Sprintf("k%04d", i), "value")
	}
	same(t, a, b, c)
	b.plant("k0001", "other value")
	if got := a.compare().text(); got != "equal false; k0001 a5 b11 c5" {
		t.Errorf("comparison = %.300s, want only k0001 to differ, on b", got)
	}
}

// While the master writes, the copies are compared at a record that all have had,
// and only what differs for good is named.
func TestCompareUnderLoad(t *testing.T) {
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
	a, b, c := three(t, nil)
	for i := range 3000 {
		a.put(fmt.Sprintf("k%04d", i), "value")
	}
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	load.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprintf("k%04d", 100+i*7%2900)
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
		was := a.Pos().N
		if got := i.compare(); got.text() != "equal true" || got.Seq < i.Pos().N-was && got.Seq == 0 {
			t.Errorf("%s: comparison = %s at record %d, want equal copies", i.cfg.Name, got.text(), got.Seq)
		}
	}
	await(t, "b has k0001", func() bool { _, ok := b.named().Get("k0001"); return ok })
	b.plant("k0001", "another")
	planted := b.Pos().N // A copy that lags could compare at a record from before the change.
	await(t, "c is past the change", func() bool { return c.Pos().N > planted })
	for i, want := range map[*instance]string{a: "equal false; k0001 a5 b7 c5", b: "equal false; k0001 b7 a5 c5", c: "equal false; k0001 c5 a5 b7"} {
		if got := i.compare().text(); got != want {
			t.Errorf("%s: %.1000s, want %s", i.cfg.Name, got, want)
		}
	}
}

// A released instance refuses the version of a hello that compares, and of no other.
func TestCompareOlder(t *testing.T) {
	for m := modeFollow; m <= modeCompare; m++ {
		if v := (hello{mode: m}).marshal()[0]; (v == protocolVersion) != (m != modeCompare) {
			t.Errorf("mode %d has version %d", m, v)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	answers := []struct {
		frame []byte
		fault string
	}{
		{frame.New(frame.Refuse, []byte{refusalCode(errVersion)}), "older release"},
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
		p := ComparedCopy{addr: netip.MustParseAddrPort(l.Addr().String())}
		if a.named().fetchDigests(t.Context(), &p); !strings.Contains(p.Fault, answer.fault) {
			t.Errorf("the fault is %q, want %s", p.Fault, answer.fault)
		}
	}
}

// An instance that no master has reached yet has an empty copy, which lags.
func TestCompareNewcomer(t *testing.T) {
	system.MostlyWaits(t)
	a := start(t, "a", nil)
	if _, err := a.named().Compare(t.Context()); err == nil || !strings.Contains(err.Error(), "no master") {
		t.Errorf("before the first master: %v", err)
	}
	a.promote(1)
	b := start(t, "b", func(cfg *Config) { cfg.Peers = []string{a.Addr().String()} })
	await(t, "a sees b", func() bool { return a.Status().Members == 2 })
	if got := a.compare().text(); got != "equal true; b: its copy is at record 0" {
		t.Errorf("comparison = %q, want it to be equal, with b at record 0", got)
	}
	if n := b.Status().Counters.RefusedMalformed; n != 0 {
		t.Errorf("b refused %d questions as malformed", n)
	}
}

func TestSearchForDifferencesSkipsACopyThatHasNotAnswered(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	const reason = "its copy is at record 0"
	result := &Comparison{Copies: []ComparedCopy{{Digest: "1"}, {Fault: reason, addr: a.Addr()}}}

	a.named().findDifferences(t.Context(), result)
	if got := result.Copies[1].Fault; got != reason {
		t.Errorf("fault after the search = %q, want %q", got, reason)
	}
}
