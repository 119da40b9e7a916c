package screen

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestWideTableIsFolded(t *testing.T) {
	rows := func() [][]string {
		return [][]string{
			{"ID", ">AGE", "STEP", "ON", "TO DO"},
			{"注文-1", "5 s", "charge-the-card", "machine-a", "look where it was sent"},
			{"an-id-that-is-longer-than-half", "12 s", "e\u0301", "", ""},
		}
	}
	out := Page{Columns: 40}
	out.Table(rows())
	const want = `ID       AGE  STEP             ON
注文-1   5 s  charge-the-card  machine-a
  to do: look where it was sent
an-id-that-is-longer-than-half
        12 s  e` + "\u0301" + `                -
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
	var piped Page
	if piped.Table(rows()); strings.Count(piped.String(), "\n") != 3 {
		t.Errorf("a pipe does not receive one line for each row:\n%s", &piped)
	}
}

func TestTablesFitAndLoseNothing(t *testing.T) {
	cell := rapid.StringOfN(rapid.RuneFrom([]rune("xx 注\x1b\n")), 0, 90, -1)
	rapid.Check(t, func(t *rapid.T) {
		rows := [][]string{{"A", ">B", "C", "D"}}
		rows = append(rows, rapid.SliceOfN(rapid.SliceOfN(cell, 4, 4), 1, 3).Draw(t, "rows")...)
		out := Page{Columns: rapid.IntRange(20, 120).Draw(t, "columns")}
		out.Table(rows)
		for line := range strings.SplitSeq(out.String(), "\n") {
			if len(strings.ReplaceAll(line, "注", "..")) > out.Columns || strings.Contains(line, "\x1b") {
				t.Fatalf("%q does not fit, or is not escaped", line)
			}
		}
		for _, letter := range []string{"x", "注"} {
			want := 0
			for _, row := range rows {
				want += strings.Count(strings.Join(row, ""), letter)
			}
			if got := strings.Count(out.String(), letter); got != want {
				t.Fatalf("%d of %d times %s in:\n%s", got, want, letter, &out)
			}
		}
	})
}

func TestHeadingsStandAboveTheirColumnsBehindALongID(t *testing.T) {
	var out Page
	out.Table([][]string{{"ID", "STATE"}, {strings.Repeat("x", 69), "done"}, {"o-1", "failed"}})

	for line := range strings.Lines(out.String()) {
		if at := strings.LastIndexByte(line, ' ') + 1; at != 71 {
			t.Errorf("the second column of %q begins at %d, want 71", line, at)
		}
	}
}
