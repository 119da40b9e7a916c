package folder

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/text/encoding/charmap"
)

func TestFallbackEncoding(t *testing.T) {
	const head = "item,price\n"
	checkRowsCases(t, Format{Fallback: charmap.Windows1252}, []rowsCase{
		{"beside UTF-8", head + "cr\xe8me,4 \x80\ncrème,4 €\n", []string{"crème|4 €", "crème|4 €"}},
		{"one field looks like UTF-8", head + "\xc9\xbb,\x80\n", []string{"É»|€"}},
		{"unknown byte", head + "\x81,4\npot,5\n", []string{"line 2: the row is not UTF-8", "pot|5"}},
		{"a blank row keeps its position", head + "\xa0,\npot,5\n", []string{"\u00a0|", "pot|5"}},
	})
}

func TestHeaderInAnotherEncoding(t *testing.T) {
	for format, want := range map[Format]string{
		{}:                              "set folder.Format.Fallback",
		{Fallback: charmap.Windows1251}: "check that folder.Format.Fallback",
		{Fallback: charmap.Windows1252}: "map[coût:4]",
	} {
		got := ""
		for row, err := range format.Rows(strings.NewReader("Report\nitem;co\xfbt\ncup;4\n"), "coût") {
			got += fmt.Sprint(row, err)
		}
		if !strings.Contains(got, want) {
			t.Errorf("result with %v = %q, want %q in it", format.Fallback, got, want)
		}
	}
}
