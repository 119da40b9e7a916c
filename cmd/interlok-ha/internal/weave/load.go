package weave

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// listEntry is the output of `go list -json` for a package or a module.
type listEntry struct {
	ImportPath, Name, Dir, Export, ForTest string
	GoFiles, CgoFiles, Imports             []string
	Module                                 *module
	Error                                  *struct{ Err string }

	Path string // Path is that of a listed module, and is empty for a package.
}

type module struct {
	Path, Dir string
	Main      bool
}

// source is a package of the program's main module, with its syntax trees and types.
type source struct {
	*listEntry
	files []*file
	types *types.Package
}

// file is one source file.
type file struct {
	name string // path of the file in the source tree, even if an overlay replaces the file
	text []byte
	ast  *ast.File
}

// loader reads the packages that a go command will build.
type loader struct {
	cfg     Config
	cmd     command
	replace map[string]string // maps each file that the caller's own -overlay replaces to its replacement
	fset    *token.FileSet
	info    *types.Info

	// substitutes has an entry for the path of each changed or added file. It is nil without -cover.
	substitutes map[string]substitute
}

// load returns the packages of the main module. Each package comes after those that it imports.
func (l *loader) load(ctx context.Context) ([]*source, error) {
	args := []string{"-deps"}
	if l.cmd.subcommand == "test" {
		args = append(args, "-test")
	}
	args = append(args, "-json=ImportPath,Name,Dir,GoFiles,CgoFiles,Imports,Module,ForTest,Error", "--")
	args = append(args, l.cmd.pkgs...)

	all, err := l.goList(ctx, args...)
	if err != nil {
		return nil, err
	}

	var sources []*source
	var outside []string // packages that the main module imports from other modules and the standard library
	byPath := map[string]*source{}
	for _, p := range all {
		if p.ForTest != "" || strings.HasSuffix(p.ImportPath, ".test") || !isOwn(p) {
			continue
		}
		s := &source{listEntry: p}
		sources = append(sources, s)
		byPath[p.ImportPath] = s
	}

	for _, s := range sources {
		for _, path := range s.Imports {
			isBuiltIn := path == "C" || path == "unsafe"
			if byPath[path] == nil && !isBuiltIn && !slices.Contains(outside, path) {
				outside = append(outside, path)
			}
		}
	}

	exports, err := l.exportFiles(ctx, outside)
	if err != nil {
		return nil, err
	}

	openExport := func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, fmt.Errorf("cannot import package %s: go list reported no compiled file for it", path)
		}
		return os.Open(exports[path])
	}
	imp := &sourceImporter{mainModule: byPath, compiled: importer.ForCompiler(l.fset, "gc", openExport)}
	for _, s := range sources {
		l.typeCheck(s, imp)
	}
	return sources, nil
}

// isOwn reports whether Weave may change a package: it belongs to a main module, and is neither package
// profiler nor a package below that.
func isOwn(p *listEntry) bool {
	if p.Module == nil && p.ImportPath != "command-line-arguments" {
		return false
	}
	if p.Module != nil && !p.Module.Main {
		return false
	}

	isProfiler := p.ImportPath == profilerPath || strings.HasPrefix(p.ImportPath, profilerPath+"/")
	return !isProfiler
}

// exportFiles compiles the packages and their dependencies, and maps each import path to the file with its
// export data. The work is not wasted, because the build reuses the compiled packages.
func (l *loader) exportFiles(ctx context.Context, paths []string) (map[string]string, error) {
	if len(paths) == 0 {
		return nil, nil
	}
	all, err := l.goList(ctx, append([]string{"-deps", "-export", "-json=ImportPath,Export", "--"}, paths...)...)
	if err != nil {
		return nil, err
	}
	m := make(map[string]string, len(all))
	for _, p := range all {
		m[p.ImportPath] = p.Export
	}
	return m, nil
}

// goList runs `go list` with the build flags of the go command, and decodes the JSON that it prints.
func (l *loader) goList(ctx context.Context, args ...string) ([]*listEntry, error) {
	cmd := exec.CommandContext(ctx, l.cfg.Go, l.cmd.listArgs(args...)...)
	cmd.Dir = filepath.Join(l.cfg.Dir, l.cmd.dir)
	cmd.Env = l.cfg.Environ

	out, err := cmd.Output()
	if e, ok := errors.AsType[*exec.ExitError](err); ok && ctx.Err() == nil && len(e.Stderr) > 0 {
		return nil, errors.New(strings.ReplaceAll(strings.TrimSpace(string(e.Stderr)), "\t", "  "))
	}
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}

	var all []*listEntry
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		p := new(listEntry)
		if err := dec.Decode(p); err != nil {
			return nil, fmt.Errorf("cannot parse the output of go list: %w", err)
		}
		all = append(all, p)
	}
	return all, nil
}

// typeCheck parses a package and determines its types. It ignores errors in the program, because the compiler
// reports them better.
func (l *loader) typeCheck(s *source, imp types.Importer) {
	var trees []*ast.File
	for _, name := range slices.Concat(s.GoFiles, s.CgoFiles) {
		if !filepath.IsAbs(name) {
			name = filepath.Join(s.Dir, name)
		}
		text, err := os.ReadFile(cmp.Or(l.replace[name], name))
		if err != nil {
			continue
		}
		tree, err := parser.ParseFile(l.fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			continue
		}
		trees = append(trees, tree)
		s.files = append(s.files, &file{name: name, text: text, ast: tree})
	}

	cfg := types.Config{Importer: imp, Error: func(error) {}, FakeImportC: true, IgnoreFuncBodies: true}
	s.types, _ = cfg.Check(s.ImportPath, l.fset, trees, l.info)
}

// sourceImporter is the types.Importer for the type check. It imports the main module's packages from source,
// and all others from compiled export data.
type sourceImporter struct {
	mainModule map[string]*source // the main module's packages by their import paths
	compiled   types.Importer     // imports all other packages
}

func (i *sourceImporter) Import(path string) (*types.Package, error) {
	if s := i.mainModule[path]; s != nil && s.types != nil {
		return s.types, nil
	}
	return i.compiled.Import(path)
}
