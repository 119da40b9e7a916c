// Package manual keeps the manual true. Its tests check the links of all pages, and run the commands of the tutorial
// and the guides. Tests in any package use [Generated] for a page of the reference; `make reference` writes them all.
package manual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Generated checks that a page, given by its path in the repository, has this text. With UPDATE_GOLDEN=1 it writes the
// page instead.
func Generated(t testing.TB, page, text string) {
	t.Helper()
	file := filepath.Join(Root(t), page)
	text = "<!-- `make reference` writes this page from the code. Do not edit it. -->\n\n" +
		strings.TrimSpace(text) + "\n"
	if os.Getenv("UPDATE_GOLDEN") != "" {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != text {
		t.Errorf("%s differs from the code; `make reference` writes it again", page)
	}
}

// Root returns the top folder of the repository.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "ARCHITECTURE.md")); err == nil {
			return dir
		}
	}
	t.Fatal("the test does not run inside the repository")
	return ""
}

// Header returns the beginning of a table, with an empty line before it.
func Header(columns ...string) string {
	return "\n" + Row(columns...) + strings.Repeat("|---", len(columns)) + "|\n"
}

// Row returns a line of a table. The cells are Markdown, in which "|" and "<" stand for themselves.
func Row(cells ...string) string {
	escape := strings.NewReplacer("|", `\|`, "<", "&lt;", "\n", " ")
	line := "|"
	for _, cell := range cells {
		line += " " + escape.Replace(strings.TrimSpace(cell)) + " |"
	}
	return line + "\n"
}

// Code returns the words as code spans, with commas between them. It leaves out empty words.
func Code(words ...string) string {
	var spans []string
	for _, word := range words {
		if word != "" {
			spans = append(spans, "`"+word+"`")
		}
	}
	return strings.Join(spans, ", ")
}
