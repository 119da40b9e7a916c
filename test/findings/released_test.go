package findings

import (
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/manual"
)

// closedFiles has a checksum of the texts in each file that may call finding.Released. The examples cannot show every
// branch of those texts, and would not show that one was added.
var closedFiles = map[string]string{
	"instance/internal/diagnose/released.go": "57c7d4c0",
	"instance/internal/keyring/released.go":  "abdde07a",
	"instance/internal/runs/released.go":     "5b8c1002",
	"instance/internal/stuck/released.go":    "f8a595f2",
}

func TestReleasedTextsAreClosed(t *testing.T) {
	for file, want := range closedFiles {
		if got := checksumOfStrings(t, filepath.Join(manual.Root(t), file)); got != want {
			t.Errorf("the texts in %s have the checksum %s, want %s: neither change nor add one", file, got, want)
		}
	}
}

func TestOnlyTheClosedFilesHaveASecondWording(t *testing.T) {
	root := manual.Root(t)
	err := filepath.WalkDir(filepath.Join(root, "instance"), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}

		file := filepath.ToSlash(strings.TrimPrefix(path, root+string(filepath.Separator)))
		if closedFiles[file] == "" && strings.Contains(read(t, path), "finding.Released(") {
			t.Errorf("%s calls finding.Released, want the text of a new finding to be built from its parts", file)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// checksumOfStrings sums up the string literals of a Go file. It ignores the imports, and where a literal is split.
func checksumOfStrings(t *testing.T, path string) string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}

	var texts []byte
	ast.Inspect(file, func(node ast.Node) bool {
		if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			text, _ := strconv.Unquote(literal.Value) // The parser has accepted it.
			texts = append(texts, text...)
		}
		_, isImport := node.(*ast.ImportSpec)
		return !isImport
	})
	return fmt.Sprintf("%.4x", sha256.Sum256(texts))
}
