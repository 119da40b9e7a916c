package electiontest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

// TestChangingChaos: machines are started again with other settings, of another release or without their
// state, and replaced under their own names while they still run, during splits and crashes. There is one
// master at most.
func TestChangingChaos(t *testing.T) {
	t.Parallel()
	previous := fmt.Sprint("release=", release.OldestLevel)
	for _, c := range effort.Every(8, []struct{ name, machines, kinds string }{
		{"quorum 2 and 3", "a b c d e", "quorum=2,quorum=3"},
		{"quorum, votes and voters", "a b c d e", "quorum=2,quorum=3,quorum=2 votes=2,quorum=3 votes=0,quorum=2 voters=a;b;c,quorum=2 voters=c;d;e"},
		{"lost state", "a b c", "quorum=2"},
		{"replaced, three", "a b c", "quorum=2,quorum=2 twin"},
		{"replaced, five", "a b c d e", "quorum=3,quorum=3 twin"},
		{"replaced, with a spare", "a b c d", "quorum=2,quorum=2 twin"},
		{"releases", "a b c", "quorum=2,quorum=2 " + previous},
		{"releases of five", "a b c d e", "quorum=3,quorum=3 " + previous},
	}) {
		t.Run(c.name, func(t *testing.T) {
			sum := new(total)
			inParallel(t, int(*hours*2+0.999), func(seed uint64) *Scenario {
				return changing(seed, strings.Fields(c.machines), strings.Split(c.kinds, ","))
			}, sum.add)
			t.Log(sum)
		})
	}
}

func changing(seed uint64, machines, kinds []string) *Scenario {
	r := rand.New(rand.NewPCG(seed, 3))
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d\nquorum 2\nbarrier 500ms\nnet delay=200us..5ms loss=0.05 dup=0.01 reorder=0.02:300ms drift=0.001\nlength 30m\n", seed)
	for _, m := range machines {
		for i, k := range kinds {
			fmt.Fprintf(&b, "node %s%d as=%s %s\n", m, i, m, strings.ReplaceAll(strings.TrimSuffix(k, " twin"), ";", ","))
		}
	}
	runs, twin := map[string]string{}, ""
	twins := strings.HasSuffix(kinds[len(kinds)-1], "twin")
	start := func(at time.Duration, m string, kind int) {
		runs[m] = fmt.Sprint(m, kind)
		verb := "start"
		if len(kinds) == 1 && r.IntN(4) == 0 {
			verb = "amnesia"
		}
		fmt.Fprintf(&b, "%v %s %s\n", at, verb, runs[m])
	}
	first := 3
	if strings.Contains(kinds[0], "3") {
		first = 5
	}
	for _, m := range machines[:first] {
		start(0, m, 0)
	}
	for _, m := range machines[first:] {
		start(15*time.Second, m, 0) // whoever starts for the first time in a split has no way to know
	}
	all := func(names []string) string {
		var list []string
		for _, m := range names {
			for i := range kinds {
				list = append(list, fmt.Sprint(m, i))
			}
		}
		return strings.Join(list, ",")
	}
	for at := 30 * time.Second; at < 28*time.Minute; at += time.Duration(r.IntN(8000)) * time.Millisecond {
		m := machines[r.IntN(len(machines))]
		switch r.IntN(8) {
		case 0, 1, 2:
			if runs[m] != "" {
				fmt.Fprintf(&b, "%v %s %s\n", at, []string{"stop", "crash"}[r.IntN(2)], runs[m])
				at += time.Duration(r.IntN(4000)) * time.Millisecond
				fmt.Fprintf(&b, "%v crash %s\n", at, runs[m])
				runs[m] = ""
			}
			switch {
			case twins && twin != "": // only one machine at a time is there twice
				fmt.Fprintf(&b, "%v crash %s\n", at, twin)
				start(at, m, 0)
				twin = ""
				// A master has to admit the one that is left. Two machines without their voter's state may elect a second
				// master, see PROTOCOL.md §9.
				fmt.Fprintf(&b, "%v heal\n", at)
				at += 30 * time.Second
			case twins: // the new one has no state, and the old one runs on
				start(at, m, 0)
				twin = m + "1"
				fmt.Fprintf(&b, "%v amnesia %s\n", at, twin)
			case r.IntN(4) > 0:
				start(at, m, r.IntN(len(kinds)))
			}
		case 3, 4:
			cut := slices.Clone(machines)
			r.Shuffle(len(cut), func(i, j int) { cut[i], cut[j] = cut[j], cut[i] })
			n := 1 + r.IntN(len(cut)-1)
			fmt.Fprintf(&b, "%v heal\n%v split %s %s\n", at, at, all(cut[:n]), all(cut[n:]))
		case 5, 6:
			fmt.Fprintf(&b, "%v heal\n", at)
			at += time.Duration(r.IntN(20000)) * time.Millisecond
		case 7:
			if r.IntN(2) == 0 { // the master replaces a voter that the others still hear
				fmt.Fprintf(&b, "%v cut master=%s\n", at, all([]string{m}))
				continue
			}
			fmt.Fprintf(&b, "%v pause master %dms\n", at, r.IntN(10000))
		}
	}
	fmt.Fprintf(&b, "28m30s heal\n")
	for _, m := range machines { // all are there again, with whatever settings they had: one is master
		if runs[m] == "" {
			start(28*time.Minute+30*time.Second, m, 0)
		}
	}
	if len(kinds) > 1 && !twins { // else some have lost their state, and it may take an order
		fmt.Fprintf(&b, "30m expect one\n")
	}
	return parse("%s", b.String())
}
