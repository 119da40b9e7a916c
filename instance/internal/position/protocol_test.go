package position

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// TestRulesListed compares PROTOCOL.md §11.5 with the rules and their scenarios.
func TestRulesListed(t *testing.T) {
	read := func(name string) string {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	rules := regexp.MustCompile(`(?m)^\t// .*\n\tRule(\w+)`).FindAllStringSubmatch(read("rules.go"), -1)
	protocol := read("../../../docs/dev/PROTOCOL.md")
	listed := regexp.MustCompile("\\bP(\\d+)\\s`([a-z]+)`").FindAllStringSubmatch(protocol, -1)
	shown := read("positiontest/rules_test.go")
	if len(rules) < 10 || len(rules) != len(listed) {
		t.Fatalf("%d rules, PROTOCOL.md §11.5 has %d", len(rules), len(listed))
	}
	for i, m := range listed {
		name := rules[i][1]
		if m[1] != strconv.Itoa(i+1) || !strings.EqualFold(m[2], name) {
			t.Errorf("P%s is %q, but rule %d is Rule%s", m[1], m[2], i+1, name)
		}
		if !strings.Contains(shown, "position.Rule"+name+",") {
			t.Errorf("no scenario shows Rule%s", name)
		}
	}
}
