package electiontest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

var (
	failovers  = flag.Int("failovers", effort.Count(4, 20), "failovers for each setting")
	lossHours  = flag.Float64("losshours", effort.Count(0.1, 0.5), "virtual hours at each rate of loss")
	coldStarts = flag.Int("coldstarts", effort.Count(4, 20), "simultaneous cold starts")
	handovers  = flag.Int("handovers", effort.Count(4, 20), "planned changes of master for each mode")
	oddHours   = flag.Float64("oddhours", 0.1, "virtual hours of chaos for each odd cluster")
)

// settings are the delays and retries of the first study, with what it found
// for a clean crash: p50, p99 and the longest of 1,000.
var settings = []struct {
	delay   time.Duration
	retries int
	study   string
}{
	{time.Second, 5, "5.57s 6.06s 6.25s"},
	{500 * time.Millisecond, 3, "1.78s 2.04s 2.22s"},
	{250 * time.Millisecond, 4, "1.14s 1.27s 1.33s"},
	{100 * time.Millisecond, 5, "0.56s 0.61s 0.67s"},
}

// TestFailovers: cold start, one clean crash, no other fault. Each is followed
// by one promotion within L2, and there is never a second master.
func TestFailovers(t *testing.T) {
	t.Parallel()
	for _, quorum := range []int{0, 2} {
		for _, barrier := range []time.Duration{0, 500 * time.Millisecond} {
			for _, set := range settings {
				t.Run(fmt.Sprintf("quorum %d, barrier %v, %v×%d", quorum, barrier, set.delay, set.retries), func(t *testing.T) {
					failover(t, quorum, barrier, set.delay, set.retries, set.study)
				})
			}
		}
	}
}

func failover(t *testing.T, quorum int, barrier, delay time.Duration, retries int, study string) {
	var took []time.Duration
	wrong := 0
	inParallel(t, *failovers, func(seed uint64) *Scenario {
		r := rand.New(rand.NewPCG(seed, 1))
		down := delay * time.Duration(retries)
		crash := 3*down + 2*delay + barrier + time.Duration(r.Int64N(int64(delay)))
		return parse(`
			seed %d
			delay %v
			retries %d
			quorum %d
			barrier %v
			net delay=200us..5ms drift=0.001
			length %v
			node a
			node b
			node c
			0s start all
			%v crash master`,
			seed, delay, retries, quorum, barrier, crash+2*down+3*delay+barrier, crash)
	}, func(r *Report) {
		if r.Promotions != 2 || r.False > 0 || r.Double > 0 || len(r.TakeOvers) != 1 {
			wrong++
			return
		}
		took = append(took, r.TakeOvers[0])
	})
	if wrong > 0 || len(took) == 0 {
		t.Fatalf("%d of %d failovers were not one promotion each", wrong, *failovers)
	}
	t.Logf("%d failovers, 0 double promotions, p50 %.2fs p99 %.2fs max %.2fs; first study, no barrier: %s",
		len(took), rank(took, 50).Seconds(), rank(took, 99).Seconds(), rank(took, 100).Seconds(), study)
}

// rank is the given percentile.
func rank(d []time.Duration, percent int) time.Duration {
	slices.Sort(d)
	return d[min(len(d)-1, len(d)*percent/100)]
}

// TestLoss: packets get lost and nothing else is wrong. No master is deposed.
func TestLoss(t *testing.T) {
	t.Parallel()
	for _, n := range []int{2, 3, 5} {
		for _, loss := range []float64{0, 0.1, 0.2, 0.3} {
			t.Run(fmt.Sprintf("%d nodes, %.0f%%", n, loss*100), func(t *testing.T) {
				const most = 2.0 // hours in one run
				runs := int(*lossHours/most + 0.999)
				length := time.Duration(*lossHours / float64(runs) * float64(time.Hour))
				wrong, virtual, claims := 0, time.Duration(0), 0
				inParallel(t, runs, func(seed uint64) *Scenario {
					return parse("seed %d\nbarrier 500ms\nnet delay=200us..5ms loss=%v drift=0.001\nlength %v\n%s\n0s start all",
						seed, loss, length, nodes(n))
				}, func(r *Report) {
					wrong += r.Promotions - 1
					virtual += r.Virtual
					claims += r.Claims
				})
				if wrong > 0 {
					t.Errorf("%d false take-overs", wrong)
				}
				t.Logf("%.0f virtual hours: %d false take-overs, %d claims; first study: 0 in 48 hours", virtual.Hours(), wrong, claims)
			})
		}
	}
}

// TestColdStarts: 2 to 15 instances start in one moment; one is promoted, once.
func TestColdStarts(t *testing.T) {
	var settled []time.Duration
	wrong, claims := 0, 0
	inParallel(t, *coldStarts, func(seed uint64) *Scenario {
		n := 2 + int(seed%14)
		quorum := 0
		if seed/14%2 == 1 && n > 2 { // two wait for the third
			quorum = n/2 + 1
		}
		return parse("seed %d\nquorum %d\nnet delay=200us..5ms drift=0.001\n%s\n0s start all\n0s calm\n12s expect one\n12s expect promotions 1",
			seed, quorum, nodes(n))
	}, func(r *Report) {
		if r.Promotions != 1 || r.Double > 0 {
			wrong++
		}
		claims += r.Claims
		settled = append(settled, r.Recovery)
	})
	if wrong > 0 || len(settled) == 0 {
		t.Fatalf("%d of %d cold starts had not exactly one promotion", wrong, *coldStarts)
	}
	t.Logf("%d cold starts of 2 to 15: one promotion each, %d claims, settled after p50 %.2fs max %.2fs; first study: 0 collisions in 2,500",
		len(settled), claims, rank(settled, 50).Seconds(), rank(settled, 100).Seconds())
}

// TestOdd runs chaos on clusters that are set up badly, and with faults that
// take away what the guarantees rest on.
func TestOdd(t *testing.T) {
	t.Parallel()
	q3, q5, ap3 := mode("quorum 3"), mode("quorum 5"), mode("AP 3")
	with := func(m Mode, change func(n []Node) []Node) Mode {
		m.Nodes = change(slices.Clone(m.Nodes))
		return m
	}
	clone := func(n []Node) []Node { return append(n, Node{Name: "x", Votes: 1, As: "b"}) }
	mixed := func(retries int, delay time.Duration) func(n []Node) []Node {
		return func(n []Node) []Node {
			n[1].Retries, n[2].Delay = retries, delay
			return n
		}
	}
	newcomer := func(n []Node) []Node { return append(n, Node{Name: "x", Votes: 1, Quorum: -1}) }
	unequal := func(n []Node) []Node { n[2].Quorum = 1; return n }
	for _, c := range effort.Every(10, []struct {
		name string
		mode Mode
		f    Faults
	}{
		{"a clone, quorum 3", with(q3, clone), Faults{NoCuts: true}},
		{"a clone, quorum 5", with(q5, clone), Faults{NoCuts: true}},
		{"a clone, AP 3", with(ap3, clone), Faults{}},
		{"settings differ by 2, quorum 3", with(q3, mixed(10, 2*time.Second)), Faults{}},
		{"settings differ by 2, AP 3", with(ap3, mixed(10, 2*time.Second)), Faults{}},
		{"settings differ by 5, quorum 3", with(q3, mixed(25, 200*time.Millisecond)), Faults{}},
		{"settings differ by 5, AP 3", with(ap3, mixed(25, 200*time.Millisecond)), Faults{}},
		{"unequal quorum", with(q3, unequal), Faults{NoCuts: true, NoCalm: true}},
		{"one without a quorum", with(q3, newcomer), Faults{NoCuts: true}},
		{"one without a quorum, cuts", with(q5, newcomer), Faults{}},
		{"promoted by force, quorum 3", q3, Faults{Force: true}},
		{"promoted by force, quorum 5", q5, Faults{Force: true}},
		{"promoted by force, AP 3", ap3, Faults{Force: true}},
		{"restarts without memory, quorum 3", q3, Faults{Restart: "amnesia"}},
		{"restarts without memory, quorum 5", q5, Faults{Restart: "amnesia"}},
		{"restarts with corrupt memory, quorum 3", q3, Faults{Restart: "corrupt"}},
		{"restarts with corrupt memory, quorum 5", q5, Faults{Restart: "corrupt"}},
		{"restarts without memory, AP 3", ap3, Faults{Restart: "amnesia"}},
		{"sleeping nodes, quorum 3", q3, Faults{Pause: "sleep"}},
		{"sleeping nodes, AP 3", ap3, Faults{Pause: "sleep"}},
		{"stopped clocks, quorum 3", q3, Faults{Pause: "freeze"}},
		{"stopped clocks, quorum 5", q5, Faults{Pause: "freeze"}},
		{"stopped clocks, AP 3", ap3, Faults{Pause: "freeze"}},
		{"signed, quorum 3", q3, Faults{Key: true}},
		{"signed, AP 3", ap3, Faults{Key: true}},
		{"10ms, quorum 3", q3, Faults{Delay: 10 * time.Millisecond}},
		{"10ms, AP 3", ap3, Faults{Delay: 10 * time.Millisecond}},
		{"100ms, quorum 3", q3, Faults{Delay: 100 * time.Millisecond}},
		{"100ms, AP 3", ap3, Faults{Delay: 100 * time.Millisecond}},
		{"barrier of a lease, quorum 3", q3, Faults{Delay: 100 * time.Millisecond, Barrier: 500 * time.Millisecond}},
		{"barrier of a lease, AP 3", ap3, Faults{Delay: 100 * time.Millisecond, Barrier: 500 * time.Millisecond}},
	}) {
		t.Run(c.name, func(t *testing.T) {
			hours := *oddHours
			if c.f.Delay > 0 {
				hours *= c.f.Delay.Seconds() // as many faults, in less time
			}
			sum := chaos(t, c.mode, c.f, hours)
			t.Logf("%s: %v", c.name, sum)
		})
	}
}

// TestStoppedClocks measures what nothing can prevent: a master whose virtual
// machine stood still, its clock too, works on until it hears of the next one.
func TestStoppedClocks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		delay time.Duration
		study string
	}{
		{100 * time.Millisecond, "0.10s"}, {250 * time.Millisecond, "0.26s"}, {500 * time.Millisecond, "0.51s"},
		{time.Second, "1.0s"}, {2 * time.Second, "2.05s"}, {5 * time.Second, "4.96s"},
	} {
		for _, quorum := range []int{0, 2} {
			t.Run(fmt.Sprintf("quorum %d, %v", quorum, c.delay), func(t *testing.T) {
				var longest time.Duration
				double := 0
				inParallel(t, effort.Count(4, 20), func(seed uint64) *Scenario {
					d := c.delay
					return parse("seed %d\ndelay %v\nquorum %d\nnet delay=200us..5ms\n%s\n0s start all\n%v freeze master %v\n%v expect one",
						seed, d, quorum, nodes(3), 15*d, 12*d, 40*d)
				}, func(r *Report) {
					longest = max(longest, r.Longest)
					if r.Double > 0 {
						double++
					}
				})
				// To hear the other one, and the time that work may take to end.
				if most := c.delay*105/100 + 15*time.Millisecond + c.delay; longest > most {
					t.Errorf("two masters for %v, want at most %v", longest, most)
				}
				t.Logf("two masters in %d thaws, for %.2fs at most, the end of the work included; "+
					"first study, without it: %s", double, longest.Seconds(), c.study)
			})
		}
	}
}

// TestHandovers: planned changes of master, clean and disturbed.
func TestHandovers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		also string // what happens at the same time, after so many milliseconds
		// the heir may not get the role at all when it is disturbed
		clean bool
	}{
		{"clean", "", true},
		{"the heir crashes", "crash b", false},
		{"the resignation is lost", "mute a", false},
		{"the old master crashes", "crash a", false},
		{"the heir freezes", "pause b 3s", false},
	} {
		for _, quorum := range []int{0, 2} {
			t.Run(fmt.Sprintf("%s, quorum %d", c.name, quorum), func(t *testing.T) {
				var took []time.Duration
				var none time.Duration
				inParallel(t, *handovers, func(seed uint64) *Scenario {
					r := rand.New(rand.NewPCG(seed, 2))
					text := fmt.Sprintf("seed %d\nquorum %d\nworkend 200ms\nnet delay=200us..5ms drift=0.001\nnode a position=1\nnode b position=2\nnode c position=3\n"+
						"0s start a\n2s start b c\n30s expect master a\n30s switchover a b\n", seed, quorum)
					if c.also != "" {
						at := 30*time.Second + time.Duration(r.Int64N(int64(230*time.Millisecond)))
						text += fmt.Sprintf("%v %s\n%v calm\n", at, c.also, at)
						if strings.HasPrefix(c.also, "mute") {
							text = strings.TrimSuffix(text, fmt.Sprintf("%v calm\n", at)) + fmt.Sprintf("%v heal\n%v calm\n", at+500*time.Millisecond, at+500*time.Millisecond)
						}
					} else {
						text += "30s calm\n31s expect master b\n31s expect handovers 1\n31s expect handovers-within 250ms\n"
					}
					return parse("%s45s expect one\n45s expect double-within 0s", text)
				}, func(r *Report) {
					took = append(took, r.HandOvers...)
					none = max(none, r.None)
				})
				if c.clean && len(took) != *handovers {
					t.Errorf("%d of %d hand-overs went to the heir", len(took), *handovers)
				}
				if len(took) == 0 {
					t.Fatal("no hand-over at all")
				}
				t.Logf("%d of %d went to the heir, from the end of the work to the next opening p50 %v max %v",
					len(took), *handovers, rank(took, 50).Round(10*time.Microsecond), rank(took, 100).Round(10*time.Microsecond))
			})
		}
	}
}

// TestDeterminism: the same scenario gives the same run to the last bit.
func TestDeterminism(t *testing.T) {
	t.Parallel()
	for _, m := range effort.Every(4, Modes()) {
		for seed := uint64(1); seed <= uint64(*failovers/4/len(Modes())+1); seed++ {
			sc := Chaos(m, seed, 1, Faults{Key: seed%2 == 0})
			again, err := Parse(sc.String())
			if err != nil {
				t.Fatal(err)
			}
			if got, want := again.String(), sc.String(); got != want {
				t.Fatalf("%s, seed %d: after Parse the scenario is\n%s\nwas\n%s", m.Name, seed, got, want)
			}
			a, b, c := mustRun(t, sc), mustRun(t, sc), mustRun(t, again)
			if a.Hash != b.Hash || a.Hash != c.Hash || a.Packets != c.Packets {
				t.Fatalf("%s, seed %d: hashes %x, %x and, parsed, %x", m.Name, seed, a.Hash, b.Hash, c.Hash)
			}
			other := *sc
			other.Seed++
			if r := mustRun(t, &other); r.Hash == a.Hash {
				t.Fatalf("%s, seed %d: another seed gives the same hash", m.Name, seed)
			}
		}
	}
}

// TestScenarios runs the stories of testdata.
func TestScenarios(t *testing.T) {
	t.Parallel()
	for _, file := range effort.Every(12, glob(t, "testdata/*.txt")) {
		t.Run(strings.TrimSuffix(file, ".txt"), func(t *testing.T) {
			sc := load(t, file)
			if len(sc.Nodes) > 20 {
				effort.Bulky(t)
			}
			if r := mustRun(t, sc); len(r.Violations) > 0 {
				t.Error(r.Violations[0])
			}
		})
	}
}
