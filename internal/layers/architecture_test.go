package layers

import (
	"fmt"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	tableRow = regexp.MustCompile("(?m)^\\| (`[^|]*)\\|[^|]*\\|([^|]*)\\|$")
	codeSpan = regexp.MustCompile("`([^`]+)`")
)

// importTable is the table in ARCHITECTURE.md: for each name in its first column, the names in its last one. A name is
// a package, or "dir/…" for the packages below dir that have no row of their own.
type importTable map[string][]string

func parseImportTable(page string) importTable {
	names := func(cell string) (list []string) {
		for _, span := range codeSpan.FindAllStringSubmatch(cell, -1) {
			list = append(list, span[1])
		}
		return list
	}
	table := importTable{}
	for _, row := range tableRow.FindAllStringSubmatch(page, -1) {
		for _, name := range names(row[1]) {
			table[name] = names(row[2])
		}
	}
	return table
}

// nameOf returns the name under which the table lists a folder. The packages in dir/internal count as dir, so that a
// package can rearrange its parts without a change to the table.
func (t importTable) nameOf(dir string) string {
	dir, _, _ = strings.Cut(dir, "/internal/")
	if _, listed := t[dir]; listed {
		return dir
	}
	top, _, _ := strings.Cut(dir, "/")
	if _, listed := t[top+"/…"]; listed && top != dir {
		return top + "/…"
	}
	return dir
}

// differences compares the table with the imports of the files, in both directions.
func (t importTable) differences(all []file) (list []string) {
	actual := importTable{}
	for _, f := range all {
		if isOutside(f.dir) {
			continue
		}
		name := t.nameOf(f.dir)
		imports := actual[name]
		for _, spec := range f.ast.Imports {
			dir, own := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+"/")
			if own && !under(dir, "internal") && t.nameOf(dir) != name {
				imports = append(imports, t.nameOf(dir))
			}
		}
		slices.Sort(imports)
		actual[name] = slices.Compact(imports)
	}
	for _, name := range slices.Sorted(maps.Keys(actual)) {
		listed, ok := t[name]
		if !ok {
			list = append(list, fmt.Sprintf("%s has no row; it imports %v", name, actual[name]))
		} else if !slices.Equal(slices.Sorted(slices.Values(listed)), actual[name]) {
			list = append(list, fmt.Sprintf("%s imports %v, but its row lists %v", name, actual[name], listed))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t)) {
		if _, ok := actual[name]; !ok {
			list = append(list, name+" has a row, but there is no such package")
		}
	}
	return list
}

func TestArchitectureListsTheImports(t *testing.T) {
	page, err := os.ReadFile("../../ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, difference := range parseImportTable(string(page)).differences(files(t, "../..")) {
		t.Errorf("ARCHITECTURE.md: %s", difference)
	}
}

func TestImportTableDifferences(t *testing.T) {
	var all []file
	for dir, imported := range map[string]string{
		"a": "a/internal/x", "a/internal/x": "b/plug", "b": "internal/y", "b/plug": "b",
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", `package x; import "`+module+"/"+imported+`"`, 0)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, file{dir: dir, ast: f})
	}
	const rest = "| `b` | | |\n| `b/…` | | `b` |\n"
	for rows, want := range map[string]string{
		"| `a` | `other` | `b/…` |\n":         "",
		"":                                    "a has no row; it imports [b/…]",
		"| `a` | | |\n":                       "a imports [b/…], but its row lists []",
		"| `a` | | `b`, `b/…` |\n":            "a imports [b/…], but its row lists [b b/…]",
		"| `a` | | `b/…` |\n| `gone` | | |\n": "gone has a row, but there is no such package",
	} {
		if got := strings.Join(parseImportTable(rows+rest).differences(all), "\n"); got != want {
			t.Errorf("with the rows %q: %q, want %q", rows, got, want)
		}
	}
}
