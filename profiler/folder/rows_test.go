package folder

import (
	"encoding/csv"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// readRows returns "ITEM|PRICE" for each row, and the text of each permanent error.
func readRows(t *testing.T, file string) []string { return readRowsAs(t, Format{}, file) }

// readRowsAs is like readRows, with a declared format.
func readRowsAs(t *testing.T, format Format, file string) (all []string) {
	for row, err := range format.Rows(strings.NewReader(file), "item", "price") {
		switch {
		case err == nil && len(row) == 2:
			all = append(all, row["item"]+"|"+row["price"])
		case profiler.IsPermanent(err):
			all = append(all, err.Error())
		default:
			t.Fatalf("got the row %q and the error %v, want two columns or a permanent error", row, err)
		}
	}
	return all
}

func inUTF16(order unicode.Endianness, bom unicode.BOMPolicy, text string) string {
	encoded, _ := unicode.UTF16(order, bom).NewEncoder().String(text)
	return encoded
}

func TestFormsOfAFileGiveTheSameRows(t *testing.T) {
	const clean = "item,price\ncafé, 007 \n\"two\nlines\",1e3\n"
	for name, file := range map[string]string{
		"clean":              clean,
		"BOM":                "\ufeff" + clean,
		"UTF-16LE":           inUTF16(unicode.LittleEndian, unicode.UseBOM, clean),
		"UTF-16BE":           inUTF16(unicode.BigEndian, unicode.UseBOM, clean),
		"CRLF":               strings.ReplaceAll(clean, "\n", "\r\n"),
		"CRCRLF":             strings.ReplaceAll(clean, "\n", "\r\r\n"),
		"CR":                 strings.ReplaceAll(clean, "\n", "\r"),
		"no last line end":   strings.TrimSuffix(clean, "\n"),
		"semicolons":         "sep=;\n" + strings.ReplaceAll(clean, ",", ";"),
		"tabs":               strings.ReplaceAll(clean, ",", "\t"),
		"title":              "Price, by item; M\xe4rz\n\n" + clean,
		"title with a quote": "\"Prices\n" + clean,
		"empty rows":         "\n,\n" + clean + ",\n\n \n,,,\n",
		"other header":       " PRICE ,\"Item\"\n 007 ,café\n1e3,\"two\nlines\"\n",
		"further columns":    "item;\"net,\ngross\";price;;\ncafé;1,5; 007 ;;\n\"two\nlines\";;1e3;;\n",
	} {
		t.Run(name, func(t *testing.T) {
			want := []string{"café| 007 ", "two\nlines|1e3"}
			if got := readRows(t, file); !slices.Equal(got, want) {
				t.Errorf("rows = %q, want %q", got, want)
			}
		})
	}
}

func TestIrregularRowLeavesTheNextOneAlone(t *testing.T) {
	for row, want := range map[string]string{
		"cup":             "line 6: the row has too few fields, 1 instead of 2",
		"cup,1,50":        "line 6: the row has too many fields, 3 instead of 2",
		"caf\xe9,1":       "line 6: the row is not UTF-8",
		"Item,Price":      "line 6: the row repeats the header",
		`3.5" disk,"1,5"`: `3.5" disk|1,5`,
	} {
		t.Run(row, func(t *testing.T) {
			got := readRows(t, "\ufeffTitle\r\nitem,price\r\n\"a\r\nb\",1\r\n\r\n"+row+"\r\npot,3\r\n")
			if len(got) != 3 || !strings.HasPrefix(got[1], want) || got[2] != "pot|3" {
				t.Errorf("rows = %q, want %q between two good rows", got, want)
			}
		})
	}
}

func TestOneErrorEndsTheRows(t *testing.T) {
	for _, c := range []struct{ name, file, want string }{
		{"empty", "", "line 1: the file is empty"},
		{"missing column", "Title\nitem;cost\npot;3\n", `line 2: the header is missing "price"`},
		{"repeated column", "item,price,Price\npot,3,4\n", `line 1: the column "price" is repeated`},
		{"late header", strings.Repeat("text\n", maxHeaderLine) + "item,price\n", "line 1: the header is missing"},
		{"no BOM", inUTF16(unicode.LittleEndian, unicode.IgnoreBOM, "item,price\n"), "line 1: the header is missing"},
		{"open quote", "item,price\n\"cup,2\npot,3\n", "line 2: a quote is not closed"},
		{"open quote before others", "item,price\n\"cup,2\n\"pot\",3\npan,4\n", "line 2: a quote is not closed"},
		{"open quote after a bare one", "item,price\n3\" cup,\"2\npot,3\n", "line 2: a quote is not closed"},
		{"second header", "item,price\nprice,item\n3,pot\n", "line 2: a second header begins another table"},
		{"huge quote", "item,price\n\"" + strings.Repeat("cup,two\n", maxRecord/7), "line 2: the record is larger"},
		{"wide record", "item,price\n" + strings.Repeat(",", maxFields), "line 2: the record has more than a million"},
		{"wide title", strings.Repeat(";", maxFields), "line 1: the record has more than a million"},
		{"missing column beside an accent", "item,co\xfbt\n", `line 1: the header is missing "price"`},
		{"huge record", "item,price\n" + strings.Repeat("x", maxRecord) + ",\npot,3\n", "line 2: the record is larger"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := readRows(t, c.file); len(got) != 1 || !strings.HasPrefix(got[0], c.want) {
				t.Errorf("rows = %.200q, want only %q", got, c.want)
			}
		})
	}
}

func TestReadErrorGivesNoHalfRowAndIsNotPermanent(t *testing.T) {
	const file = "price,item\r\n25,\"cup\"\r\n25,\"cup\r\n\"\r\n25,cup\r\n"
	for length := range len(file) + 1 {
		var last error
		r := io.MultiReader(strings.NewReader(file[:length]), iotest.ErrReader(io.ErrUnexpectedEOF))
		for row, err := range Rows(r, "item", "price") {
			last = err
			if err == nil && !strings.HasPrefix(row["item"], "cup") {
				t.Errorf("after %d bytes the row is %q, want the item cup", length, row)
			}
		}

		if !errors.Is(last, io.ErrUnexpectedEOF) || profiler.IsPermanent(last) {
			t.Errorf("after %d bytes the last error is %v, want the ordinary error of the reader", length, last)
		}
	}
}

// rowsCase is a file with the rows that it has to give, and the beginnings of its errors.
type rowsCase struct {
	name, file string
	want       []string
}

func checkRowsCases(t *testing.T, format Format, cases []rowsCase) {
	matches := func(got, want string) bool {
		return got == want || (strings.HasPrefix(want, "line ") && strings.HasPrefix(got, want))
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			if got := readRowsAs(t, format, c.file); !slices.EqualFunc(got, c.want, matches) {
				t.Errorf("rows = %.300q, want %.300q", got, c.want)
			}
		})
	}
}

func TestRaggedRows(t *testing.T) {
	checkRowsCases(t, Format{Ragged: true}, []rowsCase{
		{"trailing separators", "item,price\ncup,4,\npot,5, ,\n", []string{"cup|4", "pot|5"}},
		{"short rows", "item,price,note\ncup,4\npot\n", []string{"cup|4", "pot|"}},
		{"surplus value", "item,price\ncup,4,50,\n", []string{"line 2: the row has too many fields"}},
		{"a million fields", "item,price\ncup,4" + strings.Repeat(",", maxFields-2), []string{"cup|4"}},
	})
}

func TestRejectedRowNamesBothRemedies(t *testing.T) {
	const ragged = "set folder.Format.Ragged, which also accepts a row that was cut off"
	for row, want := range map[string]string{"cup": ragged, "cup,4,": ragged, "\xe9,4": "set folder.Format.Encoding"} {
		got := readRows(t, "item,price\n"+row)[0]
		if !strings.Contains(got, want) || !strings.Contains(got, "save the file") {
			t.Errorf("error for %q = %q, want how to save the file, and %q", row, got, want)
		}
	}
}

// FuzzRows reads a text as a file, which must not panic, and then as a value, which must come back unchanged.
func FuzzRows(f *testing.F) {
	for _, seed := range []string{"item,price\n\"a\"\"\n\",1", "\xff\xfei\x00", "price;item\r\r\n3\";\t"} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		readRows(t, text)
		checkRaggedKeepsRows(t, "item,price\n"+text)
		if !utf8.ValidString(text) || strings.Contains(text, "\r") {
			return
		}

		for _, separator := range separators {
			var file strings.Builder
			w := csv.NewWriter(&file)
			w.Comma = separator
			_ = w.WriteAll([][]string{{"item", "price"}, {text, "1"}, {"pot", text}})

			want := []string{text + "|1", "pot|" + text}
			if got := readRows(t, file.String()); !slices.Equal(got, want) {
				t.Errorf("rows of %q = %q, want %q", file.String(), got, want)
			}
		}
	})
}
