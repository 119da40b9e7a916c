package system

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// packageDir is the folder in which the tests begin.
var packageDir, _ = os.Getwd()

// DependOnSources makes all files of the test's module its inputs. `go test` does not know the sources of a program
// that a test builds, and would show a cached result after they have changed. Only a call from a running test counts.
var DependOnSources = sync.OnceFunc(func() {
	root := packageDir
	for !isModule(root) {
		if root == filepath.Dir(root) {
			return
		}
		root = filepath.Dir(root)
	}
	// For each folder that a test reads, `go test` notes the sizes and times of all files in it.
	_ = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != root && strings.HasPrefix(d.Name(), ".") {
			return filepath.SkipDir
		}
		return nil // a folder that cannot be read has no sources
	})
})

func isModule(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}
