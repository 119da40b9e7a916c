package folder

import (
	"strings"
	"testing"
)

func TestTypedQuotesThatHaveOneMeaningAreRead(t *testing.T) {
	const head = "item,price\n"
	commas := "a" + strings.Repeat(",", maxFields+10_000)
	checkRowsCases(t, Format{}, []rowsCase{
		{"blanks before and after", head + " \"a, \"\"b\"\"\"\t,\t\" 4\" \n", []string{`a, "b"| 4`}},
		{"blanks in the header", " \"item\" ; \"price\"\ncup;4\n", []string{"cup|4"}},
		{"other values keep their blanks", head + ` cup , "4"`, []string{" cup |4"}},
		{"tabs that separate", "a\titem\tb\tprice\n\t \"cup\"\t\t4\n", []string{"cup|4"}},
		{"an inch mark", head + "pan 9\",\npot 8\",5\n", []string{`pan 9"|`, `pot 8"|5`}},
		{"an inch mark behind two lines", head + "\"big\ncup\",4\"\n", []string{"big\ncup|4\""}},
		{"quoted separators", head + "cup, \"" + commas + "\"\n", []string{"cup|" + commas}},
		{"an empty row keeps its position", head + "\"\", \"\"\ncup,4\n", []string{"|", "cup|4"}},
	})
}

func TestStrayQuoteIsRejectedAndSwallowsNoRow(t *testing.T) {
	const head = "price,item\n"
	rejected := []string{"line 2: a value begins with a quote", "pan|6"}
	ended := []string{"line 2: a quote is not closed"}

	for _, format := range []Format{{}, {Ragged: true}} {
		checkRowsCases(t, format, []rowsCase{
			{"quoted word", head + "4,\"Big\" pot\n6,pan", rejected},
			{"quoted word behind a blank", head + "4, \"Big\" pot\n6,pan", rejected},
			{"inner quotes", head + "4,\"a \"b\" c\"\n6,pan", rejected},
			{"two ditto marks", head + " \", \"\n6,pan", rejected},
			{"one ditto mark", head + "4, \"\n5,pot\n6, \"\n", ended},
			{"several lines behind a blank", head + "4, \"cup\n5,pot\n6,pan 9\"\n", ended},
			{"several lines behind an inch mark", head + "4\",\"cup\n5,pot\n6,pan\"\n", ended},
			{"closed in a later row", head + "4,\"cup\n5,pot 9\" high\n6,pan\n", ended},
		})
	}
}
