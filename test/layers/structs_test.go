package layers

import (
	"go/ast"
	"path"
	"slices"
	"testing"
)

// A reader has to keep these two structs in mind to follow the node.
func TestTheCentralStructsKnowNoExtension(t *testing.T) {
	central := map[string]string{"instance": "Node", parts + "/diagnose": "Facts"}

	for _, f := range productFiles(t) {
		for node := range ast.Preorder(f.ast) {
			spec, ok := node.(*ast.TypeSpec)
			if !ok || spec.Name.Name != central[f.dir] {
				continue
			}
			delete(central, f.dir)

			if got := extensionsNamedIn(f, spec.Type); len(got) > 0 {
				t.Errorf("%s in %s has fields of the packages %q, want no extension", spec.Name, f.name, got)
			}
		}
	}

	if len(central) > 0 {
		t.Errorf("these structs were not found: %v", central)
	}
}

// extensionsNamedIn returns the packages of extensions to which a type in a file refers.
func extensionsNamedIn(f file, definition ast.Expr) []string {
	return slices.DeleteFunc(ownImports(f), func(dir string) bool {
		for node := range ast.Preorder(definition) {
			if selector, ok := node.(*ast.SelectorExpr); ok && selector.X.(*ast.Ident).Name == path.Base(dir) {
				return ringOf(dir) <= nodeRing
			}
		}
		return true
	})
}
