//go:build linux

package compat

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// testFiles has the text of the test files of one Go package, by the files' names.
type testFiles map[string][]byte

var packageClause = regexp.MustCompile(`(?m)^package (\w+)$`)

// transplantTests replaces the tests of the package in the folder "to" by those in the folder "from", as far as these
// use only exported names. Tests that stood inside the package move to its subfolder "inside", and import it.
//
// A test that uses an exported name which no longer exists is left out too. TestAPI reports such names.
func transplantTests(t *testing.T, from, to, importPath string) {
	t.Helper()
	for _, file := range must(filepath.Glob(filepath.Join(to, "*_test.go"))) {
		check(os.Remove(file))
	}
	outside, inside := testFiles{}, testFiles{}
	for _, file := range must(filepath.Glob(filepath.Join(from, "*_test.go"))) {
		name, text := filepath.Base(file), must(os.ReadFile(file))
		switch {
		case !must(build.Default.MatchFile(from, name)):
		case strings.HasSuffix(string(packageClause.Find(text)), "_test"):
			outside[name] = text
		default:
			clause := packageClause.FindIndex(text)
			imports := fmt.Appendf(nil, "package inside_test; import . %q", importPath)
			inside[name] = slices.Concat(text[:clause[0]], imports, text[clause[1]:])
		}
	}
	for dir, files := range map[string]testFiles{to: outside, filepath.Join(to, "inside"): inside} {
		if len(files) == 0 {
			continue
		}
		check(files.keepWhatCompiles(compiledImports(t, to, files)))
		check(os.MkdirAll(dir, 0o700))
		for name, text := range files {
			check(os.WriteFile(filepath.Join(dir, name), text, 0o600))
		}
	}
}

// compiledImports returns an importer of the packages that the files import, as the module of dir resolves them.
func compiledImports(t *testing.T, dir string, files testFiles) types.Importer {
	t.Helper()
	args := []string{"list", "-mod=mod", "-e", "-export", "-f", "{{.ImportPath}} {{.Export}}"}
	for _, file := range must(files.parse(token.NewFileSet())) {
		for _, spec := range file.Imports {
			args = append(args, strings.Trim(spec.Path.Value, `"`))
		}
	}
	compiled := map[string]string{}
	for line := range strings.Lines(lab.Do(t, dir, "go", args...)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		compiled[path] = file
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) }
	return importer.ForCompiler(token.NewFileSet(), "gc", open)
}

func (f testFiles) parse(positions *token.FileSet) ([]*ast.File, error) {
	var parsed []*ast.File
	for _, name := range slices.Sorted(maps.Keys(f)) {
		file, err := parser.ParseFile(positions, name, f[name], 0)
		if err != nil {
			return nil, err
		}
		parsed = append(parsed, file)
	}
	return parsed, nil
}

// keepWhatCompiles erases the declarations that have a type error, then those that depended on them, and so on.
// The remaining lines keep their numbers.
func (f testFiles) keepWhatCompiles(imports types.Importer) error {
	for {
		positions := token.NewFileSet()
		parsed, err := f.parse(positions)
		if err != nil {
			return err
		}
		var faults []types.Error
		config := types.Config{Importer: imports, Error: func(err error) { faults = append(faults, err.(types.Error)) }}
		if _, err = config.Check("tests", positions, parsed, nil); err == nil {
			return nil
		}
		erased := false
		for _, fault := range faults {
			if node := declarationAt(parsed, fault.Pos); node != nil {
				f.erase(positions.Position(node.Pos()), positions.Position(node.End()))
				erased = true
			}
		}
		if !erased {
			return errors.Join(errors.New("an error lies outside of all declarations"), err)
		}
	}
}

// declarationAt returns the import or the top-level declaration that contains a position, or nil.
func declarationAt(files []*ast.File, at token.Pos) ast.Node {
	contains := func(n ast.Node) bool { return n.Pos() <= at && at < n.End() }
	for _, file := range files {
		for _, declaration := range file.Decls {
			if !contains(declaration) {
				continue
			}
			if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.IMPORT && group.Lparen.IsValid() {
				return group.Specs[slices.IndexFunc(group.Specs, func(s ast.Spec) bool { return contains(s) })]
			}
			return declaration
		}
	}
	return nil
}

func (f testFiles) erase(from, to token.Position) {
	text := f[from.Filename]
	for i := from.Offset; i < to.Offset; i++ {
		if text[i] != '\n' {
			text[i] = ' '
		}
	}
}

func TestOnlyTestsOfExportedNamesAreKept(t *testing.T) {
	files := testFiles{"a_test.go": []byte(`package inside_test; import . "strings"
import (
	"errors"
	"io"
)
func viaHelper() { helper() }
func helper() { _ = errors.New(Repeat("x", maxInt)) }
func field() { _ = NewReader("").prevRune }
func exported() io.Reader { return NewReader("") }
`)}
	if err := files.keepWhatCompiles(compiledImports(t, ".", files)); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(string(files["a_test.go"])), " ")
	want := `package inside_test; import . "strings" import ( "io" ) func exported() io.Reader { return NewReader("") }`
	if got != want {
		t.Errorf("what is left is\n%s\nwant\n%s", got, want)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
