package folder

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// randomText joins up to most of the pieces.
func randomText(random *rand.Rand, most int, pieces ...string) (text string) {
	for range random.IntN(most + 1) {
		text += oneOf(random, pieces...)
	}
	return text
}

// exporter writes records in one of the supported forms.
type exporter struct {
	random             *rand.Rand
	separator, padding string
	quotesAll, ragged  bool
}

func (e exporter) record(values []string) string {
	var fields []string
	for _, value := range values {
		if e.quotesAll || strings.ContainsAny(value, "\"\n"+e.separator) {
			before := e.padding
			if strings.HasPrefix(strings.TrimLeft(value, strings.Trim(" \t", e.separator)), e.separator) {
				before = "" // Behind a blank, this quote could be a field of its own.
			}
			value = before + `"` + strings.ReplaceAll(value, `"`, `""`) + `"` + oneOf(e.random, "", e.padding)
		}
		fields = append(fields, value)
	}

	line := strings.Join(fields, e.separator)
	if e.ragged {
		line = strings.TrimRight(line, e.separator) + randomText(e.random, 1, e.separator)
	}
	return line + "\n"
}

// table returns a random table, and its rows as readRows gives them. Only a table without padding has line ends in
// its values.
func (e exporter) table() (text string, rows []string) {
	names := []string{"Item", "PRICE", "number", "coût", "net\nweight", "note"}
	e.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	even := e
	even.ragged = false
	text = oneOf(e.random, "", "Report, March\n\n") + even.record(names)

	pieces := []string{"a", "07", "è", " ", ",", ";", "\t", `"`}
	if e.padding == "" {
		pieces = append(pieces, "\n")
	}

	for number := range e.random.IntN(6) {
		values := make([]string, len(names))
		for i := range values {
			values[i] = randomText(e.random, 4, pieces...)
		}
		values[slices.Index(names, "number")] = strconv.Itoa(number)

		text += e.record(values) + oneOf(e.random, "", "\n", e.separator+"\n")
		rows = append(rows, values[slices.Index(names, "Item")]+"|"+values[slices.Index(names, "PRICE")])
	}
	return text, rows
}

func TestRandomTablesAreReadBack(t *testing.T) {
	encodings := []encoding.Encoding{
		unicode.UTF8,
		unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		charmap.Windows1252,
	}
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		e := exporter{
			random:    random,
			separator: oneOf(random, ",", ";", "\t"),
			quotesAll: oneOf(random, false, true),
			ragged:    oneOf(random, false, true),
		}
		e.padding = strings.ReplaceAll(oneOf(random, "", " ", " \t"), e.separator, "")

		text, want := e.table()
		text = strings.TrimSuffix(text, oneOf(random, "", "\n"))
		text = strings.ReplaceAll(text, "\n", oneOf(random, "\n", "\r\n", "\r", "\r\r\n"))
		format := Format{Encoding: oneOf(random, encodings...), Ragged: e.ragged}
		file, err := format.Encoding.NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}

		got := readRowsAs(t, format, file)
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: rows of %q = %q, want %q", seed, text, got, want)
		}
	}
}

func TestDeclaringRaggedMovesNoRow(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		rows := randomText(random, 30, "a", "item", "price", "\xe9", "é", " ", ",", ",", `"`, "\n", "\n", "\n\xa0\n")
		checkRaggedKeepsRows(t, "item,price\n"+rows)
	}
}

// checkRaggedKeepsRows checks that each accepted row of a file has the same values and position with Ragged.
func checkRaggedKeepsRows(t *testing.T, file string) {
	declared := readRowsAs(t, Format{Ragged: true}, file)
	for i, row := range readRows(t, file) {
		if !strings.HasPrefix(row, "line ") && fieldAt(declared, i) != row {
			t.Fatalf("rows of %q with Ragged = %q, want %q at index %d", file, declared, row, i)
		}
	}
}
