package folder

import (
	"strings"
	"testing"
)

func TestBlanksAroundQuotes(t *testing.T) {
	const head = "item,price\n"
	commas := strings.Repeat(",", maxFields)
	checkRowsCases(t, Format{}, []rowsCase{
		{"before and after", head + " \"a, b\"\t,\t\" 4\" \n", []string{"a, b| 4"}},
		{"in the header", " \"item\" ; \"price\"\ncup;4\n", []string{"cup|4"}},
		{"several lines", head + "cup, \"4\n\nnet\" \npot\n", []string{"cup|4\n\nnet", "line 5: the row has too few"}},
		{"only the last line is like a row", head + " \"big\ncup\",4\n", []string{"big\ncup|4"}},
		{"lines that are wider than rows", head + "cup, \"4\na,b,c\nd,e,f\"\n", []string{"cup|4\na,b,c\nd,e,f"}},
		{"tabs that separate", "a\titem\tb\tprice\n\t\"cup\"\t\t4\n", []string{"cup|4"}},
		{"quoted separators", head + "cup, \"" + commas + "\"\n", []string{"cup|" + commas}},
	})
}

// These files give the same rows as with release 0.9.0.
func TestTypedQuotesStay(t *testing.T) {
	const head = "price,item\n"
	long := strings.Repeat("x", maxRecord/2)
	checkRowsCases(t, Format{}, []rowsCase{
		{"quoted word", head + `4, "Big" pot`, []string{` "Big" pot|4`}},
		{"never closed", head + "4, \"cup\n\n5\n6,pan", []string{` "cup|4`, "line 4: the row has too few", "pan|6"}},
		{"before a quoted value", head + "4, \"cup\n5,\"pot\"\n", []string{` "cup|4`, "pot|5"}},
		{"ditto marks", head + "4, \"\n5,pot\n6, \"\n", []string{` "|4`, "pot|5", ` "|6`}},
		{"loosely quoted", head + `4","a "b" , ""c"""`, []string{`a "b" , "c"|4"`}},
		{"loosely quoted over two rows", head + "4\",\"a\" b\n5,\"c\"\n", []string{"line 2: a quote is not closed"}},
		{
			"not closed within the limit", head + "4, \"cup\n5," + long + "\n6," + long + "\n7,pan\n",
			[]string{` "cup|4`, long + "|5", long + "|6", "pan|7"},
		},
	})
}

// A quote that was never closed must not pair with an inch mark below it. Release 0.9.0 yields the rows between them.
func TestForgottenQuoteSwallowsNoRow(t *testing.T) {
	const (
		head    = "price,item\n"
		tooMany = "line 2: the row has too many"
	)
	checkRowsCases(t, Format{}, []rowsCase{
		{"next row", head + "4, \"cup\n6,pan 9\"\n", []string{` "cup|4`, `pan 9"|6`}},
		{"later row", head + "4, \"cup\n5,pot\n6,pan 9\"\n", []string{` "cup|4`, "pot|5", `pan 9"|6`}},
		{"separator in the value", head + "4, \"cup, big\n6,pan 9\"\n", []string{tooMany, `pan 9"|6`}},
	})
	checkRowsCases(t, Format{Ragged: true}, []rowsCase{
		{"short rows", "price,item,note\n4, \"cup\n5,pot,new\n6,pan 9\"\n", []string{` "cup|4`, "pot|5", `pan 9"|6`}},
		{"trailing separators", head + "4, \"cup,\n6,pan 9\",\n", []string{` "cup|4`, `pan 9"|6`}},
	})
}

func TestPaddedEmptyRowKeepsItsPosition(t *testing.T) {
	checkRowsCases(t, Format{}, []rowsCase{{"", "item,price\n\"\", \"\"\ncup,4\n", []string{"|", "cup|4"}}})
}

func TestDittoMarksInSeveralColumns(t *testing.T) {
	const head = "day,item,price\n"
	checkRowsCases(t, Format{}, []rowsCase{
		{"in one row", head + "1, \", \"\n", []string{` "| "`}},
		{"below another mark", head + "1,cup, \"\n2, \", \"\n", []string{`cup| "`, ` "| "`}},
		{"a quoted separator is none", head + "1,kettle,30\n2, \", \",4\n", []string{"kettle|30", ", |4"}},
		{"a short row has none", head + "1, \"cup, big\"\n", []string{"line 2: the row has too few"}},
	})
}
