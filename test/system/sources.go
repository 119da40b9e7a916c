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

// DependOnSources declares all files of the test's module as inputs of the test. Otherwise `go test` would show a
// cached result after the sources of a program that the test builds have changed. Call it only from a running test,
// because `go test` notes nothing before that. It also notes nothing outside the module, so the tests of the other
// modules need -count=1.
var DependOnSources = sync.OnceFunc(func() {
	root := packageDir
	for !isModule(root) {
		if root == filepath.Dir(root) {
			return
		}
		root = filepath.Dir(root)
	}
	root += string(filepath.Separator) // so that the walk follows a symbolic link to the checkout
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
