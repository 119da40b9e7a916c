package profiler

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// This file warns of a result that names a temporary file. Such a file survives the restart of a rehearsal, so no
// comparison of runs would show that the next master lacks it.

// tempFolders recognises the temporary files of handlers. A developer often keeps a whole project, or the stand-in for
// a shared volume, in a temporary folder. So the subfolders that are older than the rehearsal do not count.
type tempFolders struct {
	// once fills the fields below, which never change afterwards.
	once sync.Once
	// roots has the folders for temporary files, the most specific first.
	roots []string
	// older has the paths of their subfolders and links before the first message.
	older map[string]bool
}

// survey notes the subfolders that exist already. Only its first call does anything.
func (t *tempFolders) survey() {
	t.once.Do(func() {
		t.roots = []string{filepath.Clean(os.TempDir()), "/tmp", "/var/tmp", "/dev/shm"}
		t.older = map[string]bool{}

		for _, root := range t.roots {
			entries, _ := os.ReadDir(root) // Not every system has all these folders.
			for _, entry := range entries {
				if !entry.Type().IsRegular() {
					t.older[filepath.Join(root, entry.Name())] = true
				}
			}
		}
	})
}

// has reports whether text is the path or the URL of a temporary file or folder that exists.
func (t *tempFolders) has(text string) bool {
	const separator = string(filepath.Separator)
	path := filepath.Clean(strings.TrimPrefix(text, "file://"))

	for _, root := range t.roots {
		below, ok := strings.CutPrefix(path, root+separator)
		if !ok {
			continue
		}

		// A test may call testing.T.TempDir after its first message. That folder is named after the test.
		top, _, isDeep := strings.Cut(below, separator)
		isOfTest := isDeep && strings.HasPrefix(top, "Test")
		if isOfTest || t.older[filepath.Join(root, top)] {
			return false
		}

		_, err := os.Lstat(path)
		return err == nil
	}
	return false
}

// findIn returns the first string in a JSON value that names a temporary file, or "".
func (t *tempFolders) findIn(value []byte) string {
	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.UseNumber()
	for {
		token, err := decoder.Token()
		if err != nil {
			return ""
		}
		if text, ok := token.(string); ok && t.has(text) {
			return text
		}
	}
}

// warnOfTempFile warns if the result of the effect names a temporary file.
func (e *effect) warnOfTempFile() {
	a := e.attempt
	if path := a.workflow.profiler.tempFolders.findIn(e.value); path != "" {
		a.warnOnceInRehearsal("file", e.name, fmt.Sprintf("the result of the effect %q names the temporary file "+
			"%.300q, which the next master would not have; create and use that file in one effect, or put it on "+
			"storage that all machines share", e.name, path))
	}
}
