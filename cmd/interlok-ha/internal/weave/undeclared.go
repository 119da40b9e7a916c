package weave

import (
	"go/ast"
	"slices"
)

// The profiler refuses the producers of a workflow that has neither Once nor Again. This file finds such a workflow
// during the build, if it reaches a producer through plain functions of its own package. The bodies of functions are
// not type-checked, so a call of a method or of another package is left to the profiler.

// refuseUndeclared refuses each workflow of a package that reaches a producer without the word once or again. One that
// another workflow calls is exempt, because it may count as a service of that one.
func (f *finder) refuseUndeclared(s *source, points []*Point) {
	functions := plainFunctions(s)
	reached := map[*Point]map[*ast.FuncDecl]bool{}
	for _, p := range points {
		if p.Kind == "workflow" {
			reached[p] = map[*ast.FuncDecl]bool{}
			addCallees(reached[p], p.decl, functions)
		}
	}

	for _, p := range points {
		isItsProducer := func(other *Point) bool { return other.Kind == "producer" && reached[p][other.decl] }
		callsIt := func(other *Point) bool { return other != p && reached[other][p.decl] }

		i := slices.IndexFunc(points, isItsProducer)
		if i >= 0 && p.Repetition == "" && !slices.ContainsFunc(points, callsIt) {
			f.refuse(p.decl.Name.Pos(), "%s cannot be woven: it publishes with %s, but does not declare what a "+
				"repeated id means; mark it with //profiler:step %s workflow once if an id that is done must not be "+
				"published again, or with the word again if the program repeats ids on purpose",
				p.Func, points[i].Func, p.Name)
		}
	}
}

// plainFunctions returns the functions of a package that are no methods, by their names.
func plainFunctions(s *source) map[string]*ast.FuncDecl {
	functions := map[string]*ast.FuncDecl{}
	for _, file := range s.files {
		for _, d := range file.ast.Decls {
			if d, ok := d.(*ast.FuncDecl); ok && d.Recv == nil && d.Body != nil {
				functions[d.Name.Name] = d
			}
		}
	}
	return functions
}

// addCallees adds to reached those of the functions that caller calls, directly or through others of them.
func addCallees(reached map[*ast.FuncDecl]bool, caller *ast.FuncDecl, functions map[string]*ast.FuncDecl) {
	for node := range ast.Preorder(caller.Body) {
		call, isCall := node.(*ast.CallExpr)
		if !isCall {
			continue
		}

		name, isName := call.Fun.(*ast.Ident)
		if isName && functions[name.Name] != nil && !reached[functions[name.Name]] {
			reached[functions[name.Name]] = true
			addCallees(reached, functions[name.Name], functions)
		}
	}
}
