package folder

import (
	"slices"
	"strings"
	"testing"
)

func TestSecondHeaderIsNoRow(t *testing.T) {
	const first = "item,price,note\ncup,4,new\n"
	continued := []string{"cup|4", "line 3: the row repeats the header", "pot|5"}
	ended := []string{"cup|4", "line 3: a second header begins another table"}
	appended := strings.TrimSuffix(first, "\n") + "\ufeffprice,item\n5,pot,"

	for _, format := range []Format{{}, {Ragged: true}} {
		checkRowsCases(t, format, []rowsCase{
			{"the same", first + "ITEM, Price,note,\npot,5,\n", continued},
			{"the same behind a mark", first + "\ufeff\"item\",\"price\",note\npot,5,\n", continued},
			{"renamed", first + "item,price,remark\npot,5,\n", ended},
			{"reordered", first + "Price,Item,Note\n5,pot,\n", ended},
			{"without a declared column", first + "item,weight,note\npot,900,\n", ended},
			{"narrower", first + "price,item\n5,pot\n" + first, ended},
			{"wider", first + "item,tax,price,note\npot,1,5,\n", ended},
			{"other separator", first + "item;price;note\npot;5,25;\n", ended},
			{"other separator and quotes", first + "\"item\";\"price\"\npot;5,25;\n", ended},
			{"within a line", appended, []string{"line 2: a second header"}},
			{"one name is a value", first + "item,5,old\n", []string{"cup|4", "item|5"}},
			{"empty names are none", "item,price,,\nitem,5,,\n", []string{"item|5"}},
			{"numbers are values", "item,price,1,2\ncup,4,2,1\n", []string{"cup|4"}},
			{"numbers that are names", "item,price,1,2\nitem,1,2,x\n", []string{"line 2: a second header"}},
			{"one name twice", first + "Item,item,old\npot,5,\n", []string{"cup|4", "Item|item", "pot|5"}},
			{"names beside a number", first + "Note,\"-2,50 €\",Item\n", []string{"cup|4", "Note|-2,50 €"}},
			{"names beside an exponent", first + "Note,2.5E+01,Item\n", []string{"cup|4", "Note|2.5E+01"}},
			{"a new name with a digit", first + "item,price,Option 1\npot,5,\n", ended},
		})
	}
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
		{"item", "item,\nitem,\ncup,\n", []string{"", "cup"}},
		{`"item"`, "price, \"item\"\n4,cup\n", []string{"cup"}},
		{"ΕΊΔΟΣ", "είδος\ncup\n", []string{"cup"}},
	} {
		var got []string
		for row, err := range Rows(strings.NewReader(c.file), c.column) {
			if err != nil {
				got = append(got, "") // An empty value stands for a rejected row.
				continue
			}
			got = append(got, row[c.column])
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("values of %q = %q, want %q", c.file, got, c.want)
		}
	}
}
