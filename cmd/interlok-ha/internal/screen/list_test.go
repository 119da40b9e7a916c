package screen

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func noEnv(string) string { return "" }

func TestListIsWrittenAsTheWholeResultWouldBe(t *testing.T) {
	type result struct {
		Before string `json:"before,omitempty"`
		Items  []any  `json:"items"`
		After  string `json:"after"`
	}
	items := []any{map[string]any{"a": "x\ny", "b": []any{1, map[string]int{"c": 2}}}, "no", []int{}}
	for _, format := range []string{"json", "yaml"} {
		for n := range len(items) + 1 {
			for _, before := range []string{"", "\n  \"items\": []\nitems: []"} {
				var got, want strings.Builder
				p := &Printer{Out: &got, Format: format, Getenv: noEnv}
				err := PrintList(p, result{before, []any{}, "z"}, "items", slices.Values(items[:n]), nil)
				p.Out = &want
				err = errors.Join(err, p.Print(result{before, items[:n], "z"}, nil))
				if err != nil || got.String() != want.String() {
					t.Errorf("%v, got:\n%s\nwant:\n%s", err, &got, &want)
				}
			}
		}
	}
}

func TestLongTableIsWrittenBeforeItsEnd(t *testing.T) {
	var out strings.Builder
	writtenEarly := false
	rows := func(yield func([]string) bool) {
		for i := 0; i < flushBytes && yield([]string{"row"}); i++ {
			writtenEarly = writtenEarly || out.Len() > 0
		}
	}
	p := &Printer{Out: &out, Format: "table", Getenv: noEnv}
	err := p.Print(nil, func(page *Page) { page.LongTable([]string{"A"}, rows) })
	if lines := strings.Count(out.String(), "\n"); err != nil || !writtenEarly || lines != flushBytes+1 {
		t.Errorf("%d lines, written early %v, %v", lines, writtenEarly, err)
	}
}

func TestMarkedColumnIsCutOnlyOnATerminal(t *testing.T) {
	long := strings.Repeat("x", 90)
	for columns, want := range map[int]string{
		0:  "ID   ERROR\no-1  " + long + "\n",
		40: "ID   ERROR\no-1  " + long[:34] + "…\n",
		20: "ID\no-1\n  error: " + long[:10] + "…\n",
	} {
		out := Page{Columns: columns}
		if out.Table([][]string{{"ID", "~ERROR"}, {"o-1", long}}); out.String() != want {
			t.Errorf("%d columns:\n%s", columns, &out)
		}
	}
}

func TestCutIsNotedUnlessThatWouldSpoilTheData(t *testing.T) {
	dir := t.TempDir()
	open := func(name string) *os.File {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	for _, tt := range []struct {
		format, stderr string
		noted          bool
	}{{"json", "err", true}, {"json", "out", false}, {"yaml", "out", false}, {"table", "out", true}} {
		p := &Printer{Out: open("out"), Err: open(tt.stderr), Format: tt.format, Getenv: noEnv}
		p.NoteAlways("cut")
		if info, err := stat(p.Err); err != nil || (info.Size() > 0) != tt.noted {
			t.Errorf("%+v: standard error is %v (%v), want a note: %v", tt, info, err, tt.noted)
		}
	}
}
