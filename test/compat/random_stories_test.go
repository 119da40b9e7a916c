//go:build linux

package compat

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// difference is the first line in which a story differs between two builds.
type difference struct {
	// story is the seed, and on a real instance also the id of a message.
	story string
	// before has the lines that both builds have printed until then.
	before  []string
	was, is string
}

func (d difference) seed() string { return strings.Fields(d.story)[0] }

func (d difference) String() string {
	return fmt.Sprintf("seed %s differs in line %d:\n- %s\n+ %s\nafter:\n  %s",
		d.story, len(d.before)+1, d.was, d.is, strings.Join(d.before[max(0, len(d.before)-30):], "\n  "))
}

// rule describes an intended difference.
type rule struct {
	name string
	// releases are those that have the former outcome.
	releases []string
	// was and is are regular expressions for the two lines.
	was, is string
	// after is a regular expression for the earlier lines of the story. In it, ${1} stands for the first group of was.
	after string
	// unless is like after, but the rule does not apply if it matches. It may be empty.
	unless string
}

func (r rule) covers(d difference) bool {
	groups := regexp.MustCompile(r.was).FindStringSubmatch(d.was)
	if groups == nil || !regexp.MustCompile(r.is).MatchString(d.is) {
		return false
	}

	matchesStory := func(pattern string) bool {
		for i, group := range groups {
			pattern = strings.ReplaceAll(pattern, fmt.Sprintf("${%d}", i), regexp.QuoteMeta(group))
		}
		return regexp.MustCompile(pattern).MatchString(strings.Join(d.before, "\n"))
	}
	isExempt := r.unless != "" && matchesStory(r.unless)
	return matchesStory(r.after) && !isExempt
}

// comparison compares what the random programs print with a release and with a later version.
type comparison struct {
	release string
	rules   []rule

	// mu guards the number of equal lines, and how often each rule has applied.
	mu    sync.Mutex
	equal int
	used  map[string]int
}

// compare returns the differences that no rule covers, with the shortest story first.
func (c *comparison) compare(was, is string) (found []difference) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.used == nil {
		c.used = map[string]int{}
	}
	old, now := stories(was), stories(is)
	either := maps.Clone(old)
	maps.Copy(either, now)
	for _, story := range slices.Sorted(maps.Keys(either)) {
		const end = "the story ends"
		a, b, n := append(old[story], end), append(now[story], end), 0
		for a[n] == b[n] && a[n] != end {
			n++
		}
		if c.equal += n; a[n] == b[n] {
			continue
		}
		d := difference{story, a[:n], a[n], b[n]}
		applies := func(r rule) bool { return slices.Contains(r.releases, c.release) && r.covers(d) }
		if i := slices.IndexFunc(c.rules, applies); i >= 0 {
			c.used[c.rules[i].name]++
		} else {
			found = append(found, d)
		}
	}
	slices.SortStableFunc(found, func(a, b difference) int { return len(a.before) - len(b.before) })
	return found
}

func (c *comparison) unusedRules() (names []string) {
	for _, r := range c.rules {
		if slices.Contains(r.releases, c.release) && c.used[r.name] == 0 {
			names = append(names, r.name)
		}
	}
	return names
}

func stories(printed string) map[string][]string {
	lines := map[string][]string{}
	for line := range strings.SplitSeq(printed, "\n") {
		if story, event, ok := strings.Cut(line, "\t"); ok {
			lines[story] = append(lines[story], event)
		}
	}
	return lines
}

func TestComparisonOfStories(t *testing.T) {
	rules := []rule{
		{
			name:     "refund",
			releases: []string{"old"},
			was:      `^keep-(.)$`,
			is:       `^refund`,
			after:    `charge-${1}$`,
			unless:   `ship-${1}`,
		},
		{name: "anything", releases: []string{"older"}},
	}
	printed := strings.NewReplacer(":", "\t", " ", "\n").Replace
	for _, tt := range []struct{ was, is, want string }{
		{"1:a 2:b 1:c", "2:b 1:a 1:c", "unused [refund]"},
		{"1:a 1:b", "1:b 1:a", "1: a, b; unused [refund]"},
		{"1:a", "1:a 1:a", "1: the story ends, a; unused [refund]"},
		{"1:a", "2:a", "1: a, the story ends; 2: the story ends, a; unused [refund]"},
		{"1:charge-x 1:keep-x 1:a 2:a", "1:charge-x 1:refund 1:b 2:b", "2: a, b; unused []"},
		{"1:charge-y 1:keep-x", "1:charge-y 1:refund", "1: keep-x, refund; unused [refund]"},
		{"1:ship-x 1:charge-x 1:keep-x", "1:ship-x 1:charge-x 1:refund", "1: keep-x, refund; unused [refund]"},
		{"1:charge-x 1:keep-x", "1:charge-x 1:ship", "1: keep-x, ship; unused [refund]"},
	} {
		c, got := comparison{release: "old", rules: rules}, ""
		for _, d := range c.compare(printed(tt.was), printed(tt.is)) {
			got += fmt.Sprintf("%s: %s, %s; ", d.seed(), d.was, d.is)
		}
		if got += fmt.Sprint("unused ", c.unusedRules()); got != tt.want {
			t.Errorf("%q and %q give %q, want %q", tt.was, tt.is, got, tt.want)
		}
	}
}
