package folder

import (
	"slices"
	"strings"
	"testing"
)

func TestSecondHeaderIsNoRow(t *testing.T) {
	const (
		first     = "item,price,note\ncup,4,new\n"
		repeats   = "line 3: the row repeats the header"
		reordered = "line 3: a second header changes the order"
		other     = ": a second header in line 3 has other columns"
	)
	unended := strings.TrimSuffix(first, "\n")
	interrupted := []string{"cup|4", "line 3" + other, "line 4" + other, "line 5: the row repeats", "cup|4"}

	for _, format := range []Format{{}, {Ragged: true}} {
		checkRowsCases(t, format, []rowsCase{
			{"behind a mark", first + "\ufeff\"item\",\"price\",note\npot,5,\n", []string{"cup|4", repeats, "pot|5"}},
			{"renamed", first + "item,price,remark\npot,5,\n", []string{"cup|4", repeats, "pot|5"}},
			{"reordered behind a mark", first + "\ufeff\"price\",item,note\n5,pot,\n", []string{"cup|4", reordered}},
			{"reordered and renamed", first + "price,item,remark\n5,pot,\n", []string{"cup|4", reordered}},
			{"reordered and wider", first + "price,item,note,\n5,pot,\n", []string{"cup|4", reordered}},
			{"narrower", first + "price,item\n5,pot\n" + first, interrupted},
			{"other separator", first + "item;price;note\npot;5,25;\n" + first, interrupted},
			{"within a line", unended + "\ufeff" + first, []string{"line 2: a second header makes", "cup|4"}},
			{"wider", first + "item,price,note,tax\n", []string{"cup|4", "line 3: a second header makes"}},
			{"reordered within a line", unended + "\ufeffprice,item,note\n5,pot,", []string{"line 2: a second header"}},
			{"one name is a value", first + "item,5,note\n", []string{"cup|4", "item|5"}},
		})
	}
}

// Release 0.9.0 reads the rows below such a header too.
func TestFilesJoinedWithoutALineEnd(t *testing.T) {
	const (
		plain  = "id,item,price\n1,cup,4"
		quoted = `"id","item","price"` + "\n1,cup,4"
	)
	continued := []string{"line 2: a second header makes", "cup|4"}
	rejected := []string{"cup|4", "line 3: a second header in", "line 4: a second header in"}

	checkRowsCases(t, Format{Ragged: true}, []rowsCase{
		{"plain", plain + plain, continued},
		{"quoted", quoted + quoted, continued},
		{"reordered", plain + "id,price,item\n2,5,pot", []string{"line 2: a second", "line 3: a second"}},
		{"a new first column is no row", plain + "\nshop,number,item,price\nBern,2,pot,", rejected},
	})
}

func TestSingleDeclaredColumn(t *testing.T) {
	for _, c := range []struct {
		column, file string
		want         []string // An error counts as an empty value.
	}{
		{"item", "item\nitem\ncup\n", []string{"item", "cup"}},
		{"item", "item\n\ufeffitem\ncup\n", []string{"", "cup"}},
		{"item", "item,kind\ncup,item\nitem,kind\npot,\nkind,item\n,pan\n", []string{"cup", "", "pot", ""}},
		{"item", "item,price,note\ncup,4,\nprice,item,remark\n5,pot,\n", []string{"cup", ""}},
		{"item", "item,kind,\ncup,item,\nitem,kind,\n", []string{"cup", ""}},
		{"item", "item,kind,tax,paid\ncup,item,,tax\n", []string{"cup"}},
		{"item", "item,\nitem,\ncup,\n", []string{"", "cup"}},
		{`"item"`, "price, \"item\"\n4,cup\n", []string{"cup"}},
		{"ΕΊΔΟΣ", "είδος\ncup\n", []string{"cup"}},
	} {
		var got []string
		for row := range Rows(strings.NewReader(c.file), c.column) {
			got = append(got, row[c.column])
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("values of %q = %q, want %q", c.file, got, c.want)
		}
	}
}
