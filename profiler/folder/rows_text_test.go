package folder

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/unicode"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestRowsAreReadInTheDeclaredEncodingOrRejected(t *testing.T) {
	const (
		head        = "item,price\n"
		isUTF8      = "line 2: the row is UTF-8, but folder.Format.Encoding"
		notDeclared = "line 2: the row is not in the encoding that folder.Format.Encoding declares"
	)
	marked := inUTF16(unicode.BigEndian, unicode.UseBOM, head+"Müller,4\n")
	checkRowsCases(t, Format{Encoding: charmap.Windows1252}, []rowsCase{
		{"as declared", head + "cr\xe8me,4 \x80\n", []string{"crème|4 €"}},
		{"UTF-8", head + "Müller,4\npot,5\n", []string{isUTF8, "pot|5"}},
		{"UTF-8 with a mark", "\ufeff" + head + "Müller,Ã¼\n", []string{"Müller|Ã¼"}},
		{"UTF-16 with a mark", marked, []string{"Müller|4"}},
		{"one field looks like UTF-8", head + "\xc9\xbb,\x80\n", []string{"É»|€"}},
		{"unknown byte", head + "\x81,4\npot,5\n", []string{notDeclared, "pot|5"}},
	})
	checkRowsCases(t, Format{Encoding: japanese.ShiftJIS}, []rowsCase{
		{"Shift JIS", head + "\x92\x83,4\n", []string{"茶|4"}},
		{"UTF-8 as Shift JIS", head + "Müller,4\n", []string{isUTF8}},
	})
	checkRowsCases(t, Format{Encoding: unicode.UTF8}, []rowsCase{
		{"declared UTF-8", head + "Müller,4\n\xfc,5\n", []string{"Müller|4", "line 3: the row is not UTF-8"}},
	})
	checkRowsCases(t, Format{Encoding: unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)}, []rowsCase{
		{"UTF-16 without a mark", marked[2:], []string{"Müller|4"}},
	})
}

func TestWholeFileDecidesWhetherItIsUTF8(t *testing.T) {
	const (
		head = "item,price\n"
		// The bytes of "ÓŻ" in Windows-1250 are valid UTF-8.
		rose, bread = "R\xd3\xafA,4\n", "\xbfytni,5\n"
		isUTF8      = "the row is UTF-8"
	)
	blankLines := func(size int) string { return strings.Repeat("\n", size) }

	checkRowsCases(t, Format{Encoding: charmap.Windows1250}, []rowsCase{
		{"a later row", head + rose + bread, []string{"RÓŻA|4", "żytni|5"}},
		{"an earlier row", head + bread + blankLines(sampleSize) + rose, []string{"żytni|5", "RÓŻA|4"}},
		{"after much ASCII", head + blankLines(2*sampleSize) + rose + bread, []string{"RÓŻA|4", "żytni|5"}},
		{"the sample's last row", head + rose + blankLines(sampleSize-7) + bread, []string{"RÓŻA|4", "żytni|5"}},
		{"the file's last byte", head + rose + "cup,\xd3", []string{"RÓŻA|4", "cup|Ó"}},
		{"a cut character", head + "ż,4\n" + blankLines(sampleSize-6) + "ż,5\n", []string{
			"line 2: " + isUTF8, fmt.Sprintf("line %d: %s", sampleSize-3, isUTF8),
		}},
	})
}

func TestRowInUTF8AmongDeclaredOnesIsRejected(t *testing.T) {
	const (
		head    = "item,price\ncaf\xe9,1\n"
		first   = "café|1"
		isMixed = "line 3: the row is UTF-8, but other rows are not"
		remedy  = "save the whole file as UTF-8 with a byte order mark"
	)
	checkRowsCases(t, Format{Encoding: charmap.Windows1252}, []rowsCase{
		{"a letter", head + "Zoë,4\nZo\xeb,5\n", []string{first, isMixed, "Zoë|5"}},
		{"a sign of three bytes", head + "cup,4 €\n", []string{first, isMixed}},
		{"several lines", head + "\"cup\nfor Zoë\",4\n", []string{first, isMixed}},
		{"a byte order mark", "\ufeffitem,price\nZoÃ«,4\n", []string{"ZoÃ«|4"}},
	})
	checkRowsCases(t, Format{Encoding: charmap.Windows1250}, []rowsCase{
		{"Polish", head + "Gdańsk,4\n", []string{first, isMixed}},
		{"a byte that the encoding lacks", head + "Łódź,4\n",
			[]string{first, "line 3: the row is not in the encoding"}},
		{"a correct row gets a remedy", head + "PAM\xc4\x8d,4\n", []string{first, isMixed + "; " + remedy}},
		{"UTF-8 by chance", head + "SP\xd3\xa3KA,4\nCZ\xca\x8cCI,5\n", []string{first, "SPÓŁKA|4", "CZĘŚCI|5"}},
	})

	// In an encoding of several bytes, many characters are the UTF-8 of another one that it has.
	checkRowsCases(t, Format{Encoding: simplifiedchinese.GBK}, []rowsCase{
		{"GBK", "item,price\n\xb2\xe8,1\n\xc3\xa9,4\n", []string{"茶|1", "茅|4"}},
	})
}

func TestErrorInTheSampleIsNotPermanent(t *testing.T) {
	broken := errors.New("the disk is broken")
	file := io.MultiReader(strings.NewReader("item\nR\xd3\xafA\n"), iotest.ErrReader(broken))

	var got []error
	for _, err := range (Format{Encoding: charmap.Windows1250}).Rows(file, "item") {
		got = append(got, err)
	}
	if len(got) != 1 || !errors.Is(got[0], broken) || profiler.IsPermanent(got[0]) {
		t.Errorf("errors = %v, want only the ordinary error of the file", got)
	}
}

func TestHeaderInAnotherEncoding(t *testing.T) {
	for format, want := range map[Format]string{
		{}:                              "set folder.Format.Encoding",
		{Encoding: charmap.Windows1251}: "check that folder.Format.Encoding",
		{Encoding: charmap.Windows1252}: "map[coût:4]",
	} {
		got := ""
		for row, err := range format.Rows(strings.NewReader("Report\nitem;co\xfbt\ncup;4\n"), "coût") {
			got += fmt.Sprint(row, err)
		}
		if !strings.Contains(got, want) {
			t.Errorf("result with %v = %q, want %q in it", format.Encoding, got, want)
		}
	}
}

func TestLineEndMayArriveInPieces(t *testing.T) {
	file := iotest.OneByteReader(strings.NewReader("one\r\ntwo\r\r\nthree\r\rfour\r"))
	got, err := io.ReadAll(newFileText(file, nil))
	if want := "one\ntwo\nthree\n\nfour\n"; string(got) != want || err != nil {
		t.Errorf("text = %q with the error %v, want %q", got, err, want)
	}
}
