package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
)

// mutant is a condition that gets a fixed value. It is still evaluated, so the calls in it keep their effects.
type mutant struct {
	// name consists of the file, the function, the condition and its value, so it stays when lines move.
	name      string
	file, pkg string
	line      int
	// from and to are the offsets of the condition in the file.
	from, to int
	value    bool
}

// findMutants returns the mutants of the files that match the patterns, and that are built on this system.
func findMutants(patterns []string) (all []mutant, _ error) {
	for _, pattern := range patterns {
		files, err := filepath.Glob(pattern)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			isBuilt, err := build.Default.MatchFile(filepath.Split(file))
			if err != nil {
				return nil, err
			}
			if !isBuilt || strings.HasSuffix(file, "_test.go") {
				continue
			}
			some, err := mutantsOf(file)
			if err != nil {
				return nil, err
			}
			all = append(all, some...)
		}
	}
	return all, nil
}

func mutantsOf(file string) (all []mutant, _ error) {
	source, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	set := token.NewFileSet()
	tree, err := parser.ParseFile(set, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	seen := map[string]int{}
	for _, decl := range tree.Decls {
		function := "var"
		if f, ok := decl.(*ast.FuncDecl); ok {
			function = f.Name.Name
		}
		visitConditions(decl, func(condition ast.Expr, value bool) {
			from, to := set.Position(condition.Pos()), set.Position(condition.End())
			text := strings.Join(strings.Fields(string(source[from.Offset:to.Offset])), " ")
			name := fmt.Sprintf("%s %s: %s -> %t", file, function, text, value)
			if seen[name]++; seen[name] > 1 {
				name = fmt.Sprintf("%s #%d", name, seen[name])
			}
			all = append(all, mutant{name, file, tree.Name.Name, from.Line, from.Offset, to.Offset, value})
		})
	}
	return all, nil
}

// visitConditions visits each condition with the value that switches it off. An outer one comes before its terms.
func visitConditions(root ast.Node, visit func(condition ast.Expr, value bool)) {
	// A chain such as a || b || c is switched off only term by term, because that is harder to notice.
	term := func(e ast.Expr, chain token.Token) {
		if inner, ok := ast.Unparen(e).(*ast.BinaryExpr); !ok || inner.Op != chain {
			visit(e, chain == token.LAND)
		}
	}
	ast.Inspect(root, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.GenDecl:
			return n.Tok != token.CONST
		case *ast.IfStmt:
			term(n.Cond, token.LOR)
		case *ast.SwitchStmt:
			if n.Tag != nil {
				break
			}
			for _, clause := range n.Body.List {
				for _, condition := range clause.(*ast.CaseClause).List {
					term(condition, token.LOR)
				}
			}
		case *ast.BinaryExpr:
			if n.Op == token.LAND || n.Op == token.LOR {
				term(n.X, n.Op)
				term(n.Y, n.Op)
			}
		}
		return true
	})
}
