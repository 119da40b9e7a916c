package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The adapters are modules of their own, so a program may combine them with a later core.
const (
	// door is the only internal package that they import.
	door = "profiler/internal/adapter"
	// doorForTests is the only further one for their tests, whose imports go mod tidy resolves too.
	doorForTests = door + "/adaptertest"
)

func isHiddenFromUsers(dir string) bool {
	return strings.Contains("/"+dir+"/", "/internal/") || strings.Contains(dir, "/testdata/")
}

func TestAdaptersUseOnlyPublicPackagesAndTheDoor(t *testing.T) {
	modules, _ := filepath.Glob("../../profiler/*/go.mod") // The pattern is valid.
	if len(modules) < 4 {
		t.Fatalf("found the modules %q, want at least four", modules)
	}

	for _, goMod := range modules {
		err := filepath.WalkDir(filepath.Dir(goMod), func(name string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(name) != ".go" {
				return err
			}

			source, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
			if err != nil {
				return err
			}
			for _, used := range usesBesideDoor(file{name: name, ast: source}) {
				t.Errorf("%s uses %s, want only public packages and %s", name, used, door)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// usesBesideDoor returns the internals of the core that a file of an adapter uses.
func usesBesideDoor(f file) (used []string) {
	for _, dir := range ownImports(f) {
		isDoor := dir == door || (dir == doorForTests && strings.HasSuffix(f.name, "_test.go"))
		if isHiddenFromUsers(dir) && !isDoor {
			used = append(used, dir)
		}
	}

	for n := range ast.Preorder(f.ast) {
		if selector, ok := n.(*ast.SelectorExpr); ok && selector.Sel.Name == "ForAdapter" {
			used = append(used, "Step.ForAdapter")
		}
	}
	return used
}

// The check of the API compares a type of another package only by its name.
func TestDoorShowsNoInternalType(t *testing.T) {
	sources := slices.DeleteFunc(files(t, "../.."), func(f file) bool { return f.dir != door })
	if len(sources) == 0 {
		t.Fatalf("%s has no files", door)
	}

	for _, f := range sources {
		for _, shown := range shownInternalTypes(f) {
			t.Errorf("%s shows the type %s, whose changes the check of the API would miss", f.name, shown)
		}
	}
}

// shownInternalTypes returns the types of internal packages in a file's exported signatures, fields and aliases. A type
// may be defined as such a type, because the check of the API then compares its fields.
func shownInternalTypes(f file) (shown []string) {
	internal := map[string]bool{}
	for _, dir := range ownImports(f) {
		internal[path.Base(dir)] = isHiddenFromUsers(dir)
	}

	var visit func(ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Name.IsExported() {
				ast.Inspect(n.Type, visit)
			}
			return false
		case *ast.ValueSpec:
			if n.Names[0].IsExported() && n.Type != nil {
				ast.Inspect(n.Type, visit)
			}
			return false
		case *ast.TypeSpec:
			_, isForeign := n.Type.(*ast.SelectorExpr)
			return n.Name.IsExported() && (n.Assign.IsValid() || !isForeign)
		case *ast.StructType:
			for _, field := range n.Fields.List {
				if len(field.Names) == 0 || slices.ContainsFunc(field.Names, (*ast.Ident).IsExported) {
					ast.Inspect(field.Type, visit)
				}
			}
			return false
		case *ast.SelectorExpr:
			if pkg, ok := n.X.(*ast.Ident); ok && internal[pkg.Name] {
				shown = append(shown, pkg.Name+"."+n.Sel.Name)
			}
		}
		return true
	}
	ast.Inspect(f.ast, visit)
	return shown
}

func TestRulesOfTheDoorFindFaults(t *testing.T) {
	const source = `package x
		import (
			"` + module + `/internal/message/call"
			"` + module + `/profiler"
			"` + module + `/` + door + `"
			"` + module + `/` + doorForTests + `"
		)
		type Alias = call.Aliased
		type Defined call.Compared
		type S struct { call.Embedded; Field []call.InField; hidden call.Hidden }
		func F(*profiler.Step, call.Parameter) { var _ call.Local = step.ForAdapter() }`
	parsed, err := parser.ParseFile(token.NewFileSet(), "x.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	f := file{name: "x.go", ast: parsed}

	want := []string{"internal/message/call", doorForTests, "Step.ForAdapter"}
	if got := usesBesideDoor(f); !slices.Equal(got, want) {
		t.Errorf("uses beside the door = %q, want %q", got, want)
	}

	want = []string{"call.Aliased", "call.Embedded", "call.InField", "call.Parameter"}
	if got := shownInternalTypes(f); !slices.Equal(got, want) {
		t.Errorf("shown types = %q, want %q", got, want)
	}
}
