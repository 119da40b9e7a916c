package ledger_test

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// TestRules runs the tables in testdata/rules. Each paragraph states a rule, and then shows it on a new ledger:
//
//	# A message that is done does not run again.
//	begin; end completed
//	begin  => completed, committed
//
// Semicolons separate the commands of a line. The last one has to get the answer after the arrow, in which "..."
// stands for any text. The answers of all other commands have to begin with "ok". A line that begins with "3 times"
// is repeated, with 1, 2 and 3 in place of "$".
//
// The calls of a program are in rules_calls_test.go, and the other commands in rules_commands_test.go.
func TestRules(t *testing.T) { runTables(t, false) }

// TestLongRules runs the rules that repeat a line a thousand times or more. They take most of the time, and as a test
// of their own they run only for the mutants that the other rules have missed.
func TestLongRules(t *testing.T) { runTables(t, true) }

var longRule = regexp.MustCompile(`\d{4} times`)

func runTables(t *testing.T, long bool) {
	files, _ := filepath.Glob("testdata/rules/*.txt")
	if len(files) == 0 {
		t.Fatal("there are no tables")
	}

	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		first := 1
		for paragraph := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
			lines := strings.Split(paragraph, "\n")
			if longRule.MatchString(paragraph) == long {
				t.Run(filepath.Base(file)+":"+strconv.Itoa(first), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { runRule(t, lines) })
				})
			}
			first += len(lines) + 1
		}
	}
}

func runRule(t *testing.T, lines []string) {
	s := newScene()
	for at, line := range lines {
		if strings.HasPrefix(line, "#") {
			continue
		}
		times := 1
		if count, rest, ok := strings.Cut(line, " times "); ok {
			times, line = must(strconv.Atoi(count)), rest
		}
		for n := range times {
			commands, last, _ := strings.Cut(strings.ReplaceAll(line, "$", strconv.Itoa(n+1)), "=>")
			all := strings.Split(commands, ";")
			for i, text := range all {
				want := "ok..."
				if i == len(all)-1 {
					want = cmp.Or(strings.TrimSpace(last), want)
				}
				if got := s.run(parseCommand(text)); !matches(got, want) {
					t.Fatalf("\n%s\n%q got: %.500s", strings.Join(lines[:at+1], "\n"), strings.TrimSpace(text), got)
				}
			}
		}
	}

	if err := record.CheckTransitions(); err != nil {
		t.Error(err)
	}
}

func matches(got, want string) bool {
	if prefix, suffix, ok := strings.Cut(want, "..."); ok {
		return strings.HasPrefix(got, prefix) && strings.HasSuffix(got, suffix)
	}
	return got == want
}

// command consists of a verb, further words, and options of the form name=value. Single quotes keep spaces in a word or
// a value, and x*3 stands for xxx.
type command struct {
	verb    string
	words   []string
	options map[string]string
}

var wordPattern = regexp.MustCompile(`(?:(\w+)=)?(?:'([^']*)'|([^\s*]+))(?:\*(\d+))?`)

func parseCommand(text string) command {
	c := command{options: map[string]string{}}
	for _, m := range wordPattern.FindAllStringSubmatch(text, -1) {
		name, value := m[1], strings.Repeat(m[2]+m[3], must(strconv.Atoi(cmp.Or(m[4], "1"))))
		if name == "" {
			c.words = append(c.words, value)
		} else {
			c.options[name] = value
		}
	}
	c.verb, c.words = c.words[0], c.words[1:]
	return c
}

// word returns a word after the verb, or "" if there are too few.
func (c command) word(i int) string {
	if i < len(c.words) {
		return c.words[i]
	}
	return ""
}

// number returns the value of an option, which is 0 by default.
func (c command) number(name string) uint64 {
	return must(strconv.ParseUint(cmp.Or(c.options[name], "0"), 10, 64))
}

// A command is about the message o-1 of the workflow "orders", unless it names another one.
func (c command) message() string  { return cmp.Or(c.word(0), "o-1") }
func (c command) workflow() string { return cmp.Or(c.options["in"], "orders") }

func duration(text string) time.Duration { return must(time.ParseDuration(cmp.Or(text, "0"))) }

// must panics if a table has a malformed value.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
