package layers

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// A newcomer has to see the design in the top folders. Those that git ignores, such as bin, do not count.
func TestTheTopHasFewFolders(t *testing.T) {
	entries, err := os.ReadDir("../..")
	if err != nil {
		t.Fatal(err)
	}
	ignored, err := os.ReadFile("../../.gitignore")
	if err != nil {
		t.Fatal(err)
	}

	folders := slices.DeleteFunc(entries, func(entry fs.DirEntry) bool {
		isIgnored := slices.Contains(strings.Fields(string(ignored)), "/"+entry.Name()+"/")
		return !entry.IsDir() || strings.HasPrefix(entry.Name(), ".") || isIgnored
	})
	if len(folders) > 22 {
		t.Errorf("the top has the %d folders %v, want at most 22", len(folders), folders)
	}
}
