package screen

import (
	"encoding/json"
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

func TestDeepValueIsNotIndented(t *testing.T) {
	deep := json.RawMessage(strings.Repeat(`{"a":`, 1000) + "1" + strings.Repeat("}", 1000))
	for _, format := range []string{"json", "yaml"} {
		var out strings.Builder
		p := Printer{Out: &out, Format: format, Getenv: func(string) string { return "" }}
		if err := p.Print(deep, nil); err != nil || out.Len() > 2*len(deep) {
			t.Errorf("%d bytes are printed as %d bytes of %s with the error %v, want at most twice as many",
				len(deep), out.Len(), format, err)
		}
	}
}
