package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// A public name is a promise to users, and lengthens what they have to read in go doc.
func TestFewNamesArePublic(t *testing.T) {
	public := map[string]bool{} // A name that is declared for several systems counts once.
	for _, f := range files(t, "../..") {
		isInternal := slices.Contains(strings.Split(f.dir, "/"), "internal")
		if isInternal || under(f.dir, "test") || f.ast.Name.Name == "main" {
			continue
		}
		for _, name := range exportedNames(f.ast) {
			public[f.dir+"."+name] = true
		}
	}

	if len(public) > 2000 || !public["cache.Named.Put"] {
		t.Errorf("%d names are exported outside internal, want at most 2000, with cache.Named.Put", len(public))
	}
}

// exportedNames returns the names that other packages can use. A method or field has its type's name before a dot.
func exportedNames(f *ast.File) (names []string) {
	add := func(prefix string, ids ...*ast.Ident) {
		for _, id := range ids {
			if id.IsExported() && ast.IsExported(prefix+id.Name) {
				names = append(names, prefix+id.Name)
			}
		}
	}

	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ValueSpec:
			add("", n.Names...)
		case *ast.TypeSpec:
			add("", n.Name)
			for _, field := range fieldsOf(n.Type) {
				add(n.Name.Name+".", field.Names...)
			}
		case *ast.FuncDecl:
			add(receiverPrefix(n), n.Name)
		default:
			return true
		}
		return false
	})
	return names
}

// receiverPrefix returns "T." for a method of the type T, and "" for a function.
func receiverPrefix(function *ast.FuncDecl) string {
	if function.Recv == nil {
		return ""
	}
	receiver, _, _ := strings.Cut(types.ExprString(function.Recv.List[0].Type), "[")
	return strings.TrimPrefix(receiver, "*") + "."
}

// fieldsOf returns the fields of a struct, or the methods of an interface.
func fieldsOf(definition ast.Expr) []*ast.Field {
	switch definition := definition.(type) {
	case *ast.StructType:
		return definition.Fields.List
	case *ast.InterfaceType:
		return definition.Methods.List
	}
	return nil
}

func TestMethodsAndFieldsCountOnlyOnExportedTypes(t *testing.T) {
	const source = `package x
		const C, c = 1, 2
		func F() { type Local int }
		type S[T any] struct{ A, b int }
		func (*S[T]) M() {}
		type I interface{ N() }
		type s struct{ A int }
		func (s) M() {}`
	f, err := parser.ParseFile(token.NewFileSet(), "x.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}

	got := exportedNames(f)
	slices.Sort(got)
	if want := []string{"C", "F", "I", "I.N", "S", "S.A", "S.M"}; !slices.Equal(got, want) {
		t.Errorf("exported names = %q, want %q", got, want)
	}
}
