package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The zero value of shell.Target is a machine's first cluster. So a part that the instance creates without its target
// works well, until it advises a command that acts on another cluster.
func TestTheInstanceGivesEachPartItsTarget(t *testing.T) {
	files := token.NewFileSet()
	needsTarget := map[string]bool{}
	noteConfig := func(file *ast.File, node ast.Node) {
		if spec, ok := node.(*ast.TypeSpec); ok && strings.HasSuffix(spec.Name.Name, "Config") {
			fields, ok := spec.Type.(*ast.StructType)
			needsTarget[file.Name.Name+"."+spec.Name.Name] = ok && slices.ContainsFunc(fields.Fields.List, isTarget)
		}
	}
	inspectSources(t, files, "../../instance/internal/*/*.go", noteConfig)
	inspectSources(t, files, "../../internal/workflow/runs/*.go", noteConfig)

	checked := 0
	inspectSources(t, files, "../../instance/*.go", func(_ *ast.File, node ast.Node) {
		literal, ok := node.(*ast.CompositeLit)
		if !ok || literal.Type == nil || !needsTarget[types.ExprString(literal.Type)] {
			return
		}

		checked++
		if !slices.ContainsFunc(literal.Elts, setsTarget) {
			t.Errorf("%s: %s lacks Target", files.Position(node.Pos()), types.ExprString(literal.Type))
		}
	})
	if checked == 0 {
		t.Error("no part with a target was found")
	}
}

func isTarget(field *ast.Field) bool { return types.ExprString(field.Type) == "shell.Target" }

func setsTarget(element ast.Expr) bool {
	pair, ok := element.(*ast.KeyValueExpr)
	return ok && types.ExprString(pair.Key) == "Target"
}

// inspectSources visits each node of the files that match a pattern, except those of tests.
func inspectSources(t *testing.T, files *token.FileSet, pattern string, visit func(*ast.File, ast.Node)) {
	paths, _ := filepath.Glob(pattern) // It fails only for a wrong pattern.
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}

		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			visit(file, node)
		}
	}
}
