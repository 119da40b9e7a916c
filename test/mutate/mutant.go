package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
)

// change is what a mutant does to its piece of code.
type change string

// A condition with a fixed value is still evaluated, so the calls in it keep their effects.
const (
	alwaysTrue  change = "true"
	alwaysFalse change = "false"
	deleted     change = "deleted"
)

// kind visits the pieces of code below root that can be switched off, each with the change that does so.
type kind func(root ast.Node, visit func(ast.Node, change))

var kinds = map[string]kind{"conditions": visitConditions, "statements": visitStatements}

// mutant is a condition that gets a fixed value, or a statement that is deleted.
type mutant struct {
	// name consists of the file, the function, the code and its change, so it stays when lines move.
	name      string
	file, pkg string
	line      int
	// from and to are the offsets of the code in the file.
	from, to int
	change   change
}

// findMutants returns the mutants of the files that match the patterns, and that are built on this system.
func findMutants(patterns []string, visitAll kind) (all []mutant, _ error) {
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
			some, err := mutantsOf(file, visitAll)
			if err != nil {
				return nil, err
			}
			all = append(all, some...)
		}
	}
	return all, nil
}

func mutantsOf(file string, visitAll kind) (all []mutant, _ error) {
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
		visitAll(decl, func(code ast.Node, how change) {
			from, to := set.Position(code.Pos()), set.Position(code.End())
			text := strings.Join(strings.Fields(string(source[from.Offset:to.Offset])), " ")
			name := fmt.Sprintf("%s %s: %s -> %s", file, function, text, how)
			if seen[name]++; seen[name] > 1 {
				name = fmt.Sprintf("%s #%d", name, seen[name])
			}
			all = append(all, mutant{name, file, tree.Name.Name, from.Line, from.Offset, to.Offset, how})
		})
	}
	return all, nil
}

// visitConditions visits each condition with the value that switches it off. An outer one comes before its terms.
func visitConditions(root ast.Node, visit func(ast.Node, change)) {
	// A chain such as a || b || c is switched off only term by term, because that is harder to notice.
	term := func(e ast.Expr, chain token.Token) {
		if inner, ok := ast.Unparen(e).(*ast.BinaryExpr); ok && inner.Op == chain {
			return
		}
		if chain == token.LAND {
			visit(e, alwaysTrue)
		} else {
			visit(e, alwaysFalse)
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

// visitStatements visits the statements that can be deleted. It leaves out those in the header of an if or a loop.
func visitStatements(root ast.Node, visit func(ast.Node, change)) {
	ast.Inspect(root, func(node ast.Node) bool {
		var body []ast.Stmt
		switch n := node.(type) {
		case *ast.BlockStmt:
			body = n.List
		case *ast.CaseClause:
			body = n.Body
		case *ast.CommClause:
			body = n.Body
		}

		for _, statement := range body {
			if isDeletable(statement) {
				visit(statement, deleted)
			}
		}
		return true
	})
}

// isDeletable reports whether a statement has an effect, and neither declares a name nor ends its function.
func isDeletable(statement ast.Stmt) bool {
	switch s := statement.(type) {
	case *ast.IncDecStmt, *ast.SendStmt, *ast.GoStmt, *ast.DeferStmt:
		return true
	case *ast.AssignStmt:
		return s.Tok != token.DEFINE
	case *ast.ExprStmt:
		call, isCall := s.X.(*ast.CallExpr)
		return !isCall || types.ExprString(call.Fun) != "panic"
	}
	return false
}
