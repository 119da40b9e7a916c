// Command apicheck tells what a program that imports the packages of OLD, the
// directory of a module, would miss in those of NEW: a line each.
//
//	apicheck OLD NEW
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if err := check(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "apicheck:", err)
		os.Exit(1)
	}
}

func check(old, current string) error {
	was, err := load(old)
	if err != nil {
		return err
	}
	is, err := load(current)
	if err != nil {
		return err
	}
	for name, p := range was {
		fmt.Println("package", name)
		if is[name] == nil {
			fmt.Printf("package %s: removed\n", name)
			continue
		}
		for _, c := range apidiff.Changes(p.Types, is[name].Types).Changes {
			if !c.Compatible {
				fmt.Printf("package %s: %s\n", name, c.Message)
			}
		}
	}
	return nil
}

// load returns the importable packages of the module in dir, by their import paths. It type-checks their source,
// which is quicker than compiling a release with all its dependencies.
func load(dir string) (map[string]*packages.Package, error) {
	const mode = packages.NeedName | packages.NeedTypes | packages.NeedImports | packages.NeedDeps
	list, err := packages.Load(&packages.Config{Dir: dir, Mode: mode, ParseFile: parseDeclarations}, "./...")
	if err != nil {
		return nil, err
	}
	for p := range packages.Postorder(list) {
		for _, fault := range p.Errors {
			// Without the bodies of the functions, some imports are not used.
			if fault.Kind != packages.TypeError || !strings.HasSuffix(fault.Msg, " and not used") {
				return nil, fmt.Errorf("%s: %w", dir, fault)
			}
		}
	}
	found := map[string]*packages.Package{}
	for _, p := range list {
		// The adapters are modules of their own, and import one internal package of the core.
		isForAdapters := strings.HasSuffix(p.PkgPath, "/profiler/internal/adapter")
		isPublic := p.Name != "main" && !strings.Contains(p.PkgPath+"/", "/internal/")
		if isPublic || isForAdapters {
			found[p.PkgPath] = p
		}
	}
	return found, nil
}

// parseDeclarations parses a file, and replaces the body of each function by an endless loop, which fits any signature.
func parseDeclarations(positions *token.FileSet, name string, source []byte) (*ast.File, error) {
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok && function.Body != nil {
			function.Body.List = []ast.Stmt{&ast.ForStmt{Body: &ast.BlockStmt{}}}
		}
	}
	return file, nil
}
