package screen

import (
	"strings"
	"testing"
)

func TestColourOnlyOnTerminals(t *testing.T) {
	if StyleOf(new(strings.Builder), func(string) string { return "" }) {
		t.Error("a pipe is coloured")
	}
	if got := renderLine(Style(false).Red("x") + Style(true).Red("y")); got != "x\x1b[31my\x1b[0m" {
		t.Errorf("got %q", got)
	}
}

func TestSafe(t *testing.T) {
	for in, want := range map[string]string{
		"plain äöü 漢":              "plain äöü 漢",
		Style(true).Green("a"):     "\x1b[32ma\x1b[0m",
		"\x1b[2J\x1b]0;title\x07x": `\u001b[2J\u001b]0;title\u0007x`,
		"\x1b[31mred":              `\u001b[31mred`, // as our own colours look
		"one\ntwo\u009b":           `one\u000atwo\u009b`,
	} {
		if got := renderLine(in); got != want {
			t.Errorf("%q became %q, want %q", in, got, want)
		}
	}
}
