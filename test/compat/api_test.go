//go:build linux

package compat

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestAPI checks that the Go names which the release's manual shows are unchanged, those of the adapters too. It
// also checks the names of the core that the release's adapters use, because a program may upgrade only the core.
func TestAPI(t *testing.T) {
	system.Test(t)
	root := must(filepath.Abs("../.."))
	apicheck := filepath.Join(t.TempDir(), "apicheck")
	lab.Do(t, filepath.Join(root, "test", "tools"), "go", "build", "-o", apicheck, "./apicheck")

	source := releasedSource(t)
	shown := readManual(source)
	except := exceptions(t)
	adapters := must(fs.Glob(os.DirFS(source), "profiler/*/go.mod"))
	usedByAdapters := readAdapters(source, adapters)

	packages := 0
	for _, file := range append(adapters, "go.mod") {
		module := path.Dir(file)
		if slices.Contains(except, "module "+module+": removed") {
			continue
		}

		changes := lab.Do(t, root, apicheck, filepath.Join(source, module), filepath.Join(root, module))
		for line := range strings.Lines(changes) {
			fact := strings.TrimSpace(line)
			importPath, change, _ := strings.Cut(strings.TrimPrefix(fact, "package "), ": ")
			switch {
			case change != "" && usedByAdapters.importsSubjectOf(importPath, change) && !slices.Contains(except, fact):
				t.Errorf("%s; the release's adapters use that name", fact)
			case !shown.hasPackage(importPath):
			case change == "":
				packages++
			case shown.hasSubjectOf(change) && !slices.Contains(except, fact):
				t.Error(fact)
			}
		}
	}
	if packages < 20 {
		t.Errorf("the manual shows only %d packages, so this test sees nothing", packages)
	}
}

// manual is the text of a release's README, its pages for users and its examples.
type manual string

var (
	pageOrExample = regexp.MustCompile(`^(README\.md|docs/.*\.md|examples/.*\.(md|go))$`)
	notForUsers   = regexp.MustCompile(`^docs/dev/|_test\.go$`)
)

func readManual(source string) manual {
	var text []byte
	files := os.DirFS(source)
	check(fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
		if pageOrExample.MatchString(name) && !notForUsers.MatchString(name) {
			text = append(text, must(fs.ReadFile(files, name))...)
		}
		return err
	}))
	return manual(text)
}

// readAdapters returns the source of the modules with these go.mod files, without their tests.
func readAdapters(source string, modules []string) manual {
	var text []byte
	files := os.DirFS(source)
	for _, module := range modules {
		for _, name := range must(fs.Glob(files, path.Dir(module)+"/*.go")) {
			if !notForUsers.MatchString(name) {
				text = append(text, must(fs.ReadFile(files, name))...)
			}
		}
	}
	return manual(text)
}

// importsSubjectOf reports whether source code imports a package, and has the name that a change in it is about.
func (m manual) importsSubjectOf(importPath, change string) bool {
	return strings.Contains(string(m), strconv.Quote(importPath)) && m.hasSubjectOf(change)
}

// hasPackage reports whether the manual imports a package, or qualifies a name with it.
func (m manual) hasPackage(importPath string) bool {
	return m.matches(regexp.QuoteMeta(importPath) + "[\"`]|\\b" + path.Base(importPath) + `\.[A-Z][a-z]`)
}

// hasSubjectOf reports whether the manual has the name that a change is about. A change is a line of apidiff, such as
// "(*Cache).Put: removed". A field or method counts if its name alone occurs, so exceptions.txt may have to list one
// that only shares its name with another.
func (m manual) hasSubjectOf(change string) bool {
	subject, _, hasSubject := strings.Cut(change, ": ")
	if !hasSubject { // The whole package was removed.
		return true
	}

	subject, _, _ = strings.Cut(subject, ",") // A promoted method is followed by ", method set of T".
	name := subject[strings.LastIndex(subject, ".")+1:]
	return m.matches(`\b` + regexp.QuoteMeta(name) + `\b`)
}

func (m manual) matches(pattern string) bool {
	return regexp.MustCompile(pattern).MatchString(string(m))
}

func TestOnlyShownNamesArePromised(t *testing.T) {
	const shown manual = "Import `example.com/witness/etcd`. `cache.Open` returns a cache with the method `Put`."
	for importPath, want := range map[string]bool{
		"example.com/cache":        true,
		"example.com/witness/etcd": true,
		"example.com/witness":      false,
	} {
		if got := shown.hasPackage(importPath); got != want {
			t.Errorf("hasPackage(%q) = %t, want %t", importPath, got, want)
		}
	}

	for change, want := range map[string]bool{
		"removed": true,
		"Open: changed from func() to func(cache.Config)": true,
		"(*Cache).Put: removed":                           true,
		"(*table).Put, method set of Cache: removed":      true,
		"(*Cache).PutAll: removed":                        false,
	} {
		if got := shown.hasSubjectOf(change); got != want {
			t.Errorf("hasSubjectOf(%q) = %t, want %t", change, got, want)
		}
	}
}

func TestNamesThatAdaptersUseArePromised(t *testing.T) {
	const door = "github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
	used := readAdapters("../..", []string{"profiler/franz/go.mod"})

	for _, c := range []struct {
		importPath, change string
		want               bool
	}{
		{door, "removed", true},
		{door, "Declaration.Ordered: changed from bool to int", true},
		{door, "(*Source).CountWaiting: removed", false},
		{"github.com/interlok-ha/interlok-ha/cache", "Open: removed", false},
	} {
		if got := used.importsSubjectOf(c.importPath, c.change); got != c.want {
			t.Errorf("importsSubjectOf(%q, %q) = %t, want %t", c.importPath, c.change, got, c.want)
		}
	}
}
