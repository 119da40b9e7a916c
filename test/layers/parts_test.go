package layers

import (
	"fmt"
	"go/ast"
	"go/doc/comment"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// part is one item of the list "The files are:" in a package's comment: the patterns of its files.
type part []string

// partsIn returns the parts that a package's comment lists.
func partsIn(text string) (all []part) {
	_, text, _ = strings.Cut(text, "The files are:")
	for _, block := range new(comment.Parser).Parse("The files are:" + text).Content {
		list, ok := block.(*comment.List)
		if !ok {
			continue
		}
		for _, item := range list.Items {
			line := new(comment.Printer).Text(&comment.Doc{Content: item.Content})
			patterns, _, _ := strings.Cut(string(line), ":")
			all = append(all, strings.Fields(strings.ReplaceAll(patterns, ",", " ")))
		}
	}
	return all
}

// matches reports whether a pattern names a file. The test x_test.go also goes by the name x.go.
func matches(pattern, name string) bool {
	direct, _ := path.Match(pattern, name)
	tested, _ := path.Match(pattern, strings.Replace(name, "_test.go", ".go", 1))
	return direct || tested
}

func (p part) has(name string) bool {
	return slices.ContainsFunc(p, func(pattern string) bool { return matches(pattern, name) })
}

// partFaults lists the files that are in no part or in several, and the patterns that name no file.
func partFaults(listed []part, names []string) (list []string) {
	for _, name := range names {
		owners := slices.DeleteFunc(slices.Clone(listed), func(p part) bool { return !p.has(name) })
		if len(owners) != 1 && name != "doc.go" && name != "example_test.go" {
			list = append(list, fmt.Sprintf("%s belongs to %d parts: rename it, or list it once", name, len(owners)))
		}
	}
	for _, pattern := range slices.Concat(listed...) {
		if !slices.ContainsFunc(names, func(name string) bool { return matches(pattern, name) }) {
			list = append(list, pattern+" names no file")
		}
	}
	return list
}

// filesOf returns the source files of one package, and the parts that its comment lists.
func filesOf(t *testing.T, dir string) (own []file, listed []part) {
	t.Helper()
	for _, f := range files(t, filepath.Join("../..", dir)) {
		if f.dir == "." {
			own = append(own, f)
		}
		if f.name == "doc.go" {
			listed = partsIn(f.ast.Doc.Text())
		}
	}
	return own, listed
}

func TestEachFileBelongsToAPart(t *testing.T) {
	for _, dir := range []string{"cache", "election", "profiler", "profiler/httphook"} {
		_, listed := filesOf(t, dir)
		entries, err := os.ReadDir(filepath.Join("../..", dir))
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, e := range entries {
			if strings.HasSuffix(e.Name(), ".go") {
				names = append(names, e.Name())
			}
		}
		for _, fault := range partFaults(listed, names) {
			t.Errorf("%s/doc.go: %s", dir, fault)
		}
	}
}

// declarations returns the names that a file declares in its package, and those of its methods and fields.
func declarations(f *ast.File) (names, members []string) {
	for name := range f.Scope.Objects {
		names = append(names, name)
	}
	for n := range ast.Preorder(f) {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv != nil {
				members = append(members, n.Name.Name)
			}
		case *ast.StructType:
			for _, field := range n.Fields.List {
				for _, id := range field.Names {
					members = append(members, id.Name)
				}
			}
		}
	}
	return names, members
}

// storeFaults lists where the cache's store names something of another part, or imports a lock, a file or a socket. It
// may use the settings and the plain types that callers use too, which are those in the given files.
func storeFaults(all []file, plain ...string) (list []string) {
	isStore := func(f file) bool { return strings.HasPrefix(f.name, "store_") }
	owners, memberOwners, allowedMembers := map[string]string{}, map[string]string{}, map[string]bool{}
	for _, f := range all {
		names, members := declarations(f.ast)
		if isStore(f) || slices.Contains(plain, f.name) {
			for _, m := range members {
				allowedMembers[m] = true
			}
			continue
		}
		for _, name := range names {
			owners[name] = f.name
		}
		for _, m := range members {
			memberOwners[m] = f.name
		}
	}
	for _, f := range slices.DeleteFunc(slices.Clone(all), func(f file) bool { return !isStore(f) }) {
		for _, spec := range f.ast.Imports {
			if p := strings.Trim(spec.Path.Value, `"`); under(p, "sync") || under(p, "os") || under(p, "net") {
				list = append(list, f.name+" imports "+p)
			}
		}
		for _, id := range f.ast.Unresolved {
			if owner := owners[id.Name]; owner != "" {
				list = append(list, fmt.Sprintf("%s names %s of %s", f.name, id.Name, owner))
			}
		}
		for n := range ast.Preorder(f.ast) {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok || sel.Sel.IsExported() || allowedMembers[sel.Sel.Name] { // an exported name may be a library's
				continue
			}
			if owner := memberOwners[sel.Sel.Name]; owner != "" {
				list = append(list, fmt.Sprintf("%s names %s of %s", f.name, sel.Sel.Name, owner))
			}
		}
	}
	return list
}

func TestStoreNamesNoOtherPart(t *testing.T) {
	all, _ := filesOf(t, "cache")
	for _, fault := range storeFaults(all, "config.go", "types.go") {
		t.Error("cache/" + fault)
	}
}

// TestPartFaults shows each of these rules at work.
func TestPartFaults(t *testing.T) {
	listed := partsIn("Package x.\n\nThe files are:\n  - a*.go,\n    b.go: one: two\n  - ab.go, c_test.go: three\n")
	got := partFaults(listed, []string{"doc.go", "a1.go", "a1_test.go", "ab.go", "c_test.go", "d.go"})
	for i, want := range []string{"ab.go belongs to 2", "d.go belongs to 0", "b.go names no file"} {
		if len(got) != 3 || !strings.HasPrefix(got[i], want) {
			t.Fatalf("the faults are %q, want %q among three", got, want)
		}
	}

	parse := func(name, source string) file {
		f, err := parser.ParseFile(token.NewFileSet(), name, "package x\n"+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		return file{name: name, ast: f}
	}
	others := []file{
		parse("types.go", "type Pos struct{}"),
		parse("master.go", "type master struct{}; func (t *table) checkRoom() {}"),
	}
	for source, want := range map[string]string{
		"func f(master Pos) { _ = master }":  "",
		"func f(*master) {}":                 "store_x.go names master of master.go",
		"func f(t *table) { t.checkRoom() }": "store_x.go names checkRoom of master.go",
		`import "sync"`:                      "store_x.go imports sync",
	} {
		all := append(slices.Clone(others), parse("store_x.go", source))
		if got := strings.Join(storeFaults(all, "types.go"), "; "); got != want {
			t.Errorf("%s: %q, want %q", source, got, want)
		}
	}
}
