package profiler

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// This file warns of a result that names a temporary file. Such a file survives the restart of a rehearsal, so no
// comparison of runs would show that the next master lacks it.

// isTempFile reports whether text is the path or the URL of a temporary file or folder that exists.
func isTempFile(text string) bool {
	const separator = string(filepath.Separator)
	path := filepath.Clean(strings.TrimPrefix(text, "file://"))

	for _, root := range []string{filepath.Clean(os.TempDir()), "/tmp", "/var/tmp", "/dev/shm"} {
		below, ok := strings.CutPrefix(path, root+separator)
		if !ok {
			continue
		}

		// The folder of testing.T.TempDir, which is named after the test, often stands for a shared volume.
		top, _, isDeep := strings.Cut(below, separator)
		isOfTest := isDeep && strings.HasPrefix(top, "Test")
		if isOfTest || holdsProject(filepath.Join(root, top)) {
			return false
		}

		_, err := os.Lstat(path)
		return err == nil
	}
	return false
}

// holdsProject reports whether the working directory is in folder, as it is when a whole project is tried out there.
func holdsProject(folder string) bool {
	workDir, _ := os.Getwd() // After an error it is empty, and Rel fails.
	below, err := filepath.Rel(folder, workDir)
	return err == nil && filepath.IsLocal(below)
}

// tempFileIn returns the first string in a JSON value that names a temporary file, or "".
func tempFileIn(value []byte) string {
	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.UseNumber()
	for {
		token, err := decoder.Token()
		if err != nil {
			return ""
		}
		if text, ok := token.(string); ok && isTempFile(text) {
			return text
		}
	}
}

// warnOfTempFile warns if the result of the effect names a temporary file.
func (e *effect) warnOfTempFile() {
	a := e.attempt
	if path := tempFileIn(e.value); path != "" {
		a.warnOnceInRehearsal("file", e.name, fmt.Sprintf("the result of the effect %q names the temporary file "+
			"%.300q, which the next master would not have; create and use that file in one effect, or put it on "+
			"storage that all machines share", e.name, path))
	}
}
