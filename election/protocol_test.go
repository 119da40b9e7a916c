package election_test

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func protocol(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../docs/dev/PROTOCOL.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestRowsComplete compares the rows of PROTOCOL.md §3 with the tests.
func TestRowsComplete(t *testing.T) {
	var listed []string
	for _, m := range regexp.MustCompile(`(?m)^\| (T\d+) \|`).FindAllStringSubmatch(protocol(t), -1) {
		if slices.Contains(listed, m[1]) {
			t.Errorf("PROTOCOL.md has two rows %s", m[1])
		}
		listed = append(listed, m[1])
		if rows[m[1]] == nil {
			t.Errorf("no test stands for row %s of PROTOCOL.md", m[1])
		}
	}
	for name := range rows {
		if !slices.Contains(listed, name) {
			t.Errorf("PROTOCOL.md has no row %s", name)
		}
	}
}

// TestRulesComplete compares the names in PROTOCOL.md §8 with the rules, and
// what package rule says of each with its scenario.
func TestRulesComplete(t *testing.T) {
	source, err := os.ReadFile("../internal/election/rule/rule.go")
	if err != nil {
		t.Fatal(err)
	}
	unwrapped := strings.ReplaceAll(string(source), "\n\t// ", " ")
	rules := regexp.MustCompile(`(?m)(\w+) means that (.*)\.$`).FindAllStringSubmatch(unwrapped, -1)
	listed := regexp.MustCompile("\\bR(\\d+)\\s`([a-z-]+)`").FindAllStringSubmatch(protocol(t), -1)
	if len(rules) < 30 || len(rules) != len(listed) {
		t.Fatalf("%d rules, PROTOCOL.md §8 has %d", len(rules), len(listed))
	}
	for i, m := range listed {
		name, rule := m[2], rules[i]
		if m[1] != strconv.Itoa(i+1) || !strings.EqualFold(strings.ReplaceAll(name, "-", ""), rule[1]) {
			t.Errorf("R%s is %q, but rule %d is %s", m[1], name, i+1, rule[1])
		}
		scenario, err := os.ReadFile("../instance/internal/electiontest/testdata/ablations/" + name + ".txt")
		if err != nil {
			t.Error(err)
		} else if want := "# Rule \"" + name + "\": " + rule[2] + "."; !strings.HasPrefix(string(scenario), want) {
			t.Errorf("the scenario of %s does not begin with %s", name, want)
		}
	}
}

// TestSectionsExist follows what the code cites of PROTOCOL.md.
func TestSectionsExist(t *testing.T) {
	sections := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^#+ §([\d.]+) `).FindAllStringSubmatch(protocol(t), -1) {
		sections[m[1]] = true
	}
	cited := map[string]bool{}
	for _, dir := range []string{"../heartbeat", "../internal/election/announce", "../instance/internal/ping33", "."} {
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" {
				return err
			}
			text, err := os.ReadFile(path)
			for _, m := range regexp.MustCompile(`PROTOCOL\.md §(\d+(?:\.\d+)?)`).FindAllStringSubmatch(string(text), -1) {
				cited[m[1]] = true
				if !sections[m[1]] {
					t.Errorf("%s cites §%s, which PROTOCOL.md does not have", path, m[1])
				}
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
	if len(cited) < 5 {
		t.Errorf("only %v cited: this test finds nothing", slices.Sorted(maps.Keys(cited)))
	}
}
