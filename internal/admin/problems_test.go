package admin

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// generated checks that the text of a file between two marks is want. With UPDATE_GOLDEN=1 it writes the file.
func generated(t *testing.T, file, from, to, want string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, begins := strings.Cut(string(text), from)
	got, after, ends := strings.Cut(rest, to)
	switch {
	case !begins || !ends:
		t.Errorf("%s lacks %q, or %q after it", file, from, to)
	case os.Getenv("UPDATE_GOLDEN") != "":
		if err := os.WriteFile(file, []byte(before+from+want+to+after), 0o644); err != nil {
			t.Error(err)
		}
	case got != want:
		t.Errorf("%s does not say what the table of problems says; UPDATE_GOLDEN=1 writes it anew", file)
	}
}

func TestProblemsInTheAlerts(t *testing.T) {
	const indent = "\n            "
	var branches string
	keyword := "if"
	for _, p := range ProblemTable() {
		branches += fmt.Sprintf("%s{{- %s eq $labels.code %q -}}", indent, keyword, p.Code)
		branches += indent + p.Meaning + indent + p.Remedy
		keyword = "else if"
	}
	generated(t, "../../packaging/alerts.yml", "description: >-", indent+"{{- end }}", branches)
}

// Each constant for a problem has exactly one entry, which says what the problem means and what to do.
func TestProblemTable(t *testing.T) {
	source, err := os.ReadFile("problems.go")
	if err != nil {
		t.Fatal(err)
	}
	var constants []string
	for _, m := range regexp.MustCompile(`\bProblem\w+ += "(.*?)"`).FindAllStringSubmatch(string(source), -1) {
		constants = append(constants, m[1])
	}
	slices.Sort(constants)
	if codes := slices.Sorted(slices.Values(Problems())); !slices.Equal(codes, constants) {
		t.Errorf("the table has %q, and the constants are %q", codes, constants)
	}
	for _, p := range ProblemTable() {
		if !strings.HasSuffix(p.Meaning, ".") || !strings.HasSuffix(p.Remedy, ".") {
			t.Errorf("%s needs a sentence for its meaning, and one for its remedy", p.Code)
		}
	}
}
