package layers

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The table of subjects in ARCHITECTURE.md is the map of the top folder internal.
func TestInternalHasAFolderForEachSubject(t *testing.T) {
	page, err := os.ReadFile("../../ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "| folder | subject | packages |\n")
	table, _, _ := strings.Cut(rest, "\n\n")

	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)`").FindAllStringSubmatch(table, -1) {
		listed = append(listed, row[1])
	}
	slices.Sort(listed)

	entries, err := os.ReadDir("../../internal")
	if err != nil {
		t.Fatal(err)
	}
	var folders []string
	for _, entry := range entries {
		folders = append(folders, entry.Name())
	}

	if !slices.Equal(folders, listed) || len(folders) > 12 {
		t.Errorf("internal has the folders %q, want at most twelve, and those of ARCHITECTURE.md: %q", folders, listed)
	}
}

// TestLayers checks this too, but not for the test rigs, because they belong to no group.
func TestInternalImportsNoPublicPackage(t *testing.T) {
	for _, f := range files(t, "../..") {
		for _, imported := range ownImports(f) {
			if under(f.dir, "internal") && !under(imported, "internal") {
				t.Errorf("%s imports %s, want only packages under internal", f.name, imported)
			}
		}
	}
}

// neededByOtherTests has the packages that the product uses in one top folder, and the tests in another.
var neededByOtherTests = []string{
	"internal/admin/adminserver", // The tests of the command line serve a fake instance with it.
	"internal/cache/fileio",      // The tests in test/cachetest intercept its syncs,
	"internal/cache/pullrule",    // and switch these rules off.
}

// A package that only one top folder uses lies below that folder.
func TestPackagesInInternalAreShared(t *testing.T) {
	importers := map[string][]string{}
	for _, f := range files(t, "../..") {
		for _, imported := range ownImports(f) {
			importers[imported] = append(importers[imported], f.dir)
		}
	}

	for dir := range importers {
		if !under(dir, "internal") || isOutside(dir) || slices.Contains(neededByOtherTests, dir) {
			continue
		}

		users := map[string]bool{}
		addTopFolders(users, importers, dir)
		delete(users, "test")
		if len(users) < 2 {
			t.Errorf("only %q uses %s, so move it there", slices.Collect(maps.Keys(users)), dir)
		}
	}
}

// addTopFolders adds the top folders that import a package, directly or through other packages under internal.
func addTopFolders(users map[string]bool, importers map[string][]string, dir string) {
	for _, importer := range slices.Compact(slices.Sorted(slices.Values(importers[dir]))) {
		if top, _, _ := strings.Cut(importer, "/"); top == "internal" {
			addTopFolders(users, importers, importer)
		} else {
			users[top] = true
		}
	}
}

// ownImports returns the folders of the project's packages that a file imports.
func ownImports(f file) (dirs []string) {
	for _, spec := range f.ast.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value) // The parser has checked the quotes.
		if dir, isOurs := strings.CutPrefix(imported, module+"/"); isOurs {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}
