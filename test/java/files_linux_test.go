package java

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// filesIn returns the names in a folder, with spaces between them.
func filesIn(t *testing.T, dir string) string {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}

	var names []string
	for _, file := range files {
		names = append(names, file.Name())
	}
	return strings.Join(names, " ")
}

// TestStopLosesNoFile stops consumers while they have the first of two files. FileStop.java has the cases.
func TestStopLosesNoFile(t *testing.T) {
	type outcome struct {
		published int
		left      string
	}
	finished := outcome{1, "2"}
	putBack := outcome{0, "1 2"}
	failed := outcome{0, "2"} // A message that fails by itself stays with the error handler.

	cases := map[string]outcome{
		"workflow":      finished,
		"channel":       finished,
		"consumer":      finished,
		"earlier":       finished,
		"later":         finished,
		"neighbour":     {1, "2"}, // The third restart leaves the message to the error handler, which publishes it.
		"daily":         {1, "1 2"},
		"lost":          putBack,
		"nested/folder": putBack,
		"large":         putBack,
		"non-deleting":  {2, "1 2"},
		"reading":       putBack,
		"retried":       putBack,
		"handled":       putBack,
		"replaced":      {1, "1 1.wip 2"},
		"removed":       {1, "2"},
		"overwritten":   {1, "1 2"},
		"storing":       putBack,
		"unavailable":   putBack,
		"forced":        putBack,
		"shutdown":      putBack,
		"bad":           failed,
		"own-error":     failed,
		"own-thread":    failed,
		"poison":        failed,
	}

	dir := t.TempDir()
	for folder := range cases {
		in := filepath.Join(dir, "in", folder)
		if err := os.MkdirAll(in, 0o700); err != nil {
			t.Fatal(err)
		}
		touch(t, filepath.Join(in, "1"))
		touch(t, filepath.Join(in, "2"))
	}

	cmd := mockInstance(t, dir, "", func(*http.Request, string) (int, string) {
		return http.StatusOK, `{"fence":{"forMs":60000}}`
	})
	cmd.Args[slices.Index(cmd.Args, "Limits")] = "FileStop"
	cmd.Stderr = t.Output()
	if err := cmd.Run(); err != nil {
		t.Error(err)
	}

	published := map[string]int{}
	for o, n := range outputs(t, dir) {
		published[o.producer] += n
	}
	for folder, want := range cases {
		name, _, _ := strings.Cut(folder, "/")
		if got := (outcome{published[name], filesIn(t, filepath.Join(dir, "in", folder))}); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}
