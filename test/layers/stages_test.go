package layers

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestOpenHasOneWriter(t *testing.T) {
	allowed := []string{
		"internal/message/record/journal.go",
		// These two decode a stored record.
		"internal/message/codec/journal.go", "internal/message/codec/record.go",
		// The field Open of a checkpoint is another one.
		"internal/message/record/checkpoint.go",
	}
	assignment := regexp.MustCompile(`\.Open(, [\w.]+)* = `)

	root := os.DirFS("../..")
	for _, pattern := range []string{"internal/message/*/*.go", "internal/message/*/*/*.go", "mirror/*.go"} {
		paths, _ := fs.Glob(root, pattern) // the patterns are valid
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") || slices.Contains(allowed, path) {
				continue
			}

			text, err := fs.ReadFile(root, path)
			if err != nil {
				t.Fatal(err)
			}
			if assignment.Match(text) {
				t.Errorf("%s assigns Open, want MarkAttempt", path)
			}
		}
	}
}
