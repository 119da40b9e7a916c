package life

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// shape says which machines a cluster begins with.
type shape struct{ candidates, witnesses, quorum int }

var shapes = map[string]shape{
	"witness":   {2, 1, 2},
	"database":  {2, 0, 2},
	"three":     {3, 0, 2},
	"spare":     {4, 0, 2},
	"five":      {5, 0, 3},
	"no-quorum": {3, 0, 0},
}

// options are the other words of a set-up, each with its chance in percent and the words that it does not go with.
// Without them the service is a command, and puts are synchronous and committed in memory.
var options = map[string]struct {
	chance   int
	excludes string
}{
	"init":      {0, "no-quorum library peers volatile"}, // init and join make the cluster; see draw
	"released":  {20, ""},                                // those of the latest release do, and an upgrade follows
	"container": {15, "unit"},                            // they do so in containers
	"guide":     {0, "released"},                         // the operator types docs/machines.md

	"unit":      {20, "address fence library readme"}, // a unit of systemd
	"library":   {40, ""},                             // a function in a program with package ha
	"readme":    {25, "address database five no-quorum"},
	"disk":      {50, "no-quorum"},
	"async":     {50, "disk library"},
	"health":    {40, "library"},
	"failback":  {20, ""},
	"fence":     {20, "no-quorum"},
	"address":   {15, ""},
	"peers":     {30, ""},                         // the machines are listed, and the switch drops multicast
	"workflows": {40, "readme busy"},              // the service runs workflows in Go too
	"python":    {25, "readme busy library unit"}, // it runs them in Python
	"busy":      {0, "unit library"},              // hundreds of messages a second, and a small cache
	"evicts":    {0, "no-quorum library"},         // workflows, commits on disk, and a cache that repair can fill
	"volatile":  {0, ""},                          // the cache is not kept on disk
}

// plan is a life as text: a set-up, and steps. A step has a procedure, up to three faults, or both:
//
//	three disk health: rename; deaf/7 kill-instance/12; replace/3 power-cut/40
//
// The number after an action decides its target and its times. An even number selects the master. 0 is the default.
type plan [][]string

func parsePlan(text string) (p plan, err error) {
	for part := range strings.SplitSeq(strings.Replace(text, ":", ";", 1), ";") {
		p = append(p, strings.Fields(part))
	}
	if len(p[0]) == 0 || shapes[p[0][0]] == (shape{}) {
		return nil, fmt.Errorf("a life begins with one of %v", names(shapes))
	}
	for _, word := range p[0][1:] {
		if _, ok := options[word]; !ok {
			return nil, fmt.Errorf("%q is none of the options %v", word, names(options))
		}
	}
	if word := p.conflict(); word != "" {
		return nil, fmt.Errorf("%s goes with none of: %s", word, options[word].excludes)
	}
	for _, word := range slices.Concat(p[1:]...) {
		name, number := split(word)
		if number < 0 || faults[name].begin == nil && procedures[name].do == nil {
			return nil, fmt.Errorf("%q is not NAME or NAME/NUMBER with one of the procedures %v or the faults %v",
				word, names(procedures), names(faults))
		}
		if !procedures[name].fits(p) {
			return nil, fmt.Errorf("%s does not fit this set-up", name)
		}
	}
	return p, nil
}

// split returns the name and the number of an action. The number is negative if it is malformed.
func split(action string) (name string, number int) {
	name, digits, _ := strings.Cut(action, "/")
	number, err := strconv.Atoi("0" + digits)
	if err != nil {
		return name, -1
	}
	return name, number
}

func names[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

// impliedBy names the options that include another one.
var impliedBy = map[string]string{
	"library": "readme", "peers": "readme", "workflows": "python evicts", "disk": "init evicts",
	"init": "released container guide", "unit": "guide",
}

func (p plan) has(word string) bool { return slices.Contains(p[0], word) || p.hasAny(impliedBy[word]) }

// plays reports whether a step has the procedure or the fault.
func (p plan) plays(name string) bool {
	return slices.ContainsFunc(slices.Concat(p[1:]...), func(action string) bool {
		found, _ := split(action)
		return found == name
	})
}

func (p plan) hasAny(words string) bool { return slices.ContainsFunc(strings.Fields(words), p.has) }

// conflict returns an option that does not go with the rest of the set-up, or "".
func (p plan) conflict() string {
	for _, word := range names(options) {
		if p.has(word) && p.hasAny(options[word].excludes) {
			return word
		}
	}
	return ""
}

func (p plan) String() string {
	var parts []string
	for _, words := range p {
		parts = append(parts, strings.Join(words, " "))
	}
	return parts[0] + ": " + strings.Join(parts[1:], "; ")
}

// draw returns the plan of a seed. Of four seeds in a row, three have a cluster that init makes. Those take turns at
// the procedures, so that every series of 60 lives plays all of them.
func draw(seed uint64, steps int) plan {
	rng := rand.New(rand.NewPCG(seed, 0))
	all := proceduresAfterInit()
	byInit, due := seed%4 != 0, all[(seed-seed/4)%uint64(len(all))]
	for {
		if p := drawAny(rng, steps, byInit); !byInit || steps <= 0 || p.plays(due) {
			return p
		}
	}
}

// proceduresAfterInit returns the procedures that can be drawn for a cluster that init has made.
func proceduresAfterInit() []string {
	return append(plan{{"three", "init", "health"}}.procedures(), "add-unit", "remove-unit")
}

// procedures returns those that fit the set-up.
func (p plan) procedures() []string {
	return slices.DeleteFunc(names(procedures), func(name string) bool { return !procedures[name].fits(p) })
}

func drawAny(rng *rand.Rand, steps int, byInit bool) plan {
	pick := func(list []string) string { return list[rng.IntN(len(list))] }
	action := func(list []string) string { return fmt.Sprint(pick(list), "/", rng.IntN(100)) }
	p := plan{{pick(names(shapes))}}
	for byInit && (!p.has("init") || p.conflict() != "") {
		p = plan{{pick(names(shapes)), "init"}}
	}
	for _, option := range slices.Backward(names(options)) {
		more := plan{append(slices.Clone(p[0]), option)}
		fits := !p.has(option) && more.conflict() == "" && more.has("init") == p.has("init")
		if rng.IntN(100) < options[option].chance && fits {
			p = more
		}
	}
	for range steps {
		var step []string
		count := 1 + rng.IntN(3)
		if rng.IntN(3) > 0 {
			step, count = []string{action(p.procedures())}, rng.IntN(2)
		}
		for range count {
			step = append(step, action(names(faults)))
		}
		p = append(p, step)
	}
	return p
}

// shrink returns a smaller plan that is still red. It tries the last step alone, and then leaves out each step, each
// action and each option.
func shrink(p plan, red func(plan) bool) plan {
	try := func(smaller plan) {
		if _, err := parsePlan(smaller.String()); err == nil && red(smaller) {
			p = smaller
		}
	}
	if len(p) > 2 {
		try(plan{p[0], p[len(p)-1]})
	}
	for i := len(p) - 2; i > 0; i-- {
		try(slices.Delete(slices.Clone(p), i, i+1))
	}
	for i := len(p) - 1; i >= 0; i-- {
		for k := len(p[i]) - 1; k >= 0 && len(p[i]) > 1 && i+k > 0; k-- {
			smaller := slices.Clone(p)
			smaller[i] = slices.Delete(slices.Clone(p[i]), k, k+1)
			try(smaller)
		}
	}
	return p
}

func TestMostLivesAreMadeByInit(t *testing.T) {
	const series = 60
	var made []plan
	for seed := range uint64(series) {
		if p := draw(1+seed, 5); p.has("init") {
			made = append(made, p)
		}
	}
	if 3*len(made) < 2*series {
		t.Errorf("init makes only %d of %d lives", len(made), series)
	}
	for word := range strings.FieldsSeq("unit workflows python released container") {
		if !slices.ContainsFunc(made, func(p plan) bool { return p.has(word) }) {
			t.Errorf("none of them has %s", word)
		}
	}
	for name := range procedures {
		exempt := name == "soak" || name == "repair" || procedures[name].needs == "guide"
		if !exempt && !slices.ContainsFunc(made, func(p plan) bool { return p.plays(name) }) {
			t.Errorf("none of them plays %s", name)
		}
	}
}

func TestPlansAreReplayedAndShrunk(t *testing.T) {
	for seed := range uint64(50) {
		text := draw(seed, 6).String()
		if p, err := parsePlan(text); err != nil || p.String() != draw(seed, 6).String() {
			t.Errorf("seed %d: %s is read as %v: %v", seed, text, p, err)
		}
	}
	for _, text := range []string{"", "six: drain", "three x: drain", "three: x", "five readme:", "three: drain/x"} {
		if _, err := parsePlan(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
	p := shrink(must(parsePlan("five disk fence: drain; rekey deaf/3; reboot; mute/1 cut-off")), func(p plan) bool {
		all := slices.Concat(p...)
		return p.has("fence") && slices.Contains(all, "rekey") && slices.Contains(all, "mute/1")
	})
	if want := "five fence: rekey; mute/1"; p.String() != want {
		t.Errorf("shrunk to %q, want %q", p, want)
	}
}
