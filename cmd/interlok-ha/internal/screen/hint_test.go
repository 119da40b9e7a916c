package screen

import (
	"slices"
	"strings"
	"testing"
)

func TestHintWrapsBetweenWordsAndKeepsCommands(t *testing.T) {
	want := []string{
		"interlok-ha: hint: wait",
		"  for the slave, or run",
		"  interlok-ha cache rm 'a, b' --cluster mail;",
		"  then look again",
	}
	text := strings.ReplaceAll(strings.Join(want, ""), "  ", " ")

	if got := wrapHint(text, 24); !slices.Equal(got, want) {
		t.Errorf("a terminal gets %q, want %q", got, want)
	}
	if got := wrapHint(text, 0); !slices.Equal(got, []string{text}) {
		t.Errorf("a pipe gets %q, want one line", got)
	}
}

func FuzzHintLosesOnlySpaces(f *testing.F) {
	f.Add("run `interlok-ha resume` (sudo ls 'x), then;\t\xf8wait", uint8(9))
	f.Fuzz(func(t *testing.T, text string, columns uint8) {
		got := strings.Join(wrapHint(text, int(columns)), "")
		if strings.ReplaceAll(got, " ", "") != strings.ReplaceAll(text, " ", "") {
			t.Errorf("got %q, want the words of %q", got, text)
		}
	})
}
