package layers

import (
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// exceptions are the folders that may import an extension without wiring it, with the packages that they import. This
// list may only shrink.
var exceptions = map[string][]string{
	// It has all settings, also those of the extensions.
	"config": {"internal/service/vip", "internal/witness/schemes"},
	// The keeper removes the addresses before it reports a death, and that order is a rule of safety.
	"internal/service/workload": {"internal/service/vip", "internal/service/vipholder"},
}

// ring is the design, the node, or one extension.
type ring struct {
	name    string
	folders []string
	wiring  []string // wiring has patterns for the node's files that may import this extension.
}

// rings are read from the tables in ARCHITECTURE.md. The design is the first, and the node the second.
var rings = slices.Concat(
	readRings("| ring | what it is | folders |"),
	readRings("| extension | state | folders | files that wire it |"),
)

const designRing, nodeRing = 0, 1

// readRings returns the rows that list folders in the table with the given header.
func readRings(header string) (rows []ring) {
	page, err := os.ReadFile("../../ARCHITECTURE.md")
	if err != nil {
		panic(err)
	}
	_, rest, _ := strings.Cut(string(page), header+"\n")
	table, _, _ := strings.Cut(rest, "\n\n")

	for line := range strings.Lines(table) {
		cells := strings.Split(line, "|")
		row := ring{name: strings.TrimSpace(cells[1]), folders: quotedIn(cells[3]), wiring: quotedIn(cells[4])}
		if len(row.folders) > 0 {
			rows = append(rows, row)
		}
	}
	return rows
}

// quotedIn returns the words of a cell that stand between backquotes.
func quotedIn(cell string) (words []string) {
	for _, match := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cell, -1) {
		words = append(words, match[1])
	}
	return words
}

// ringOf returns the index of the ring with the nearest folder that contains a package, or -1.
func ringOf(dir string) int {
	for ; dir != "."; dir = path.Dir(dir) {
		if i := slices.IndexFunc(rings, func(r ring) bool { return slices.Contains(r.folders, dir) }); i >= 0 {
			return i
		}
	}
	return -1
}

// productFiles returns the files of the packages that belong to a ring.
func productFiles(t *testing.T) []file {
	return slices.DeleteFunc(files(t, "../.."), func(f file) bool { return isOutside(f.dir) || f.dir == "." })
}

// mayImport reports whether the rings permit an import, apart from the exceptions.
func mayImport(name, imported string) bool {
	from, to := ringOf(path.Dir(name)), ringOf(imported)
	if from > nodeRing || to <= from {
		return true
	}
	return from == nodeRing && slices.ContainsFunc(rings[to].wiring, func(pattern string) bool {
		matches, _ := path.Match(pattern, name) // A malformed pattern matches nothing.
		return matches
	})
}

func TestImportsRespectTheRings(t *testing.T) {
	needed := map[string][]string{}
	for _, f := range productFiles(t) {
		if ringOf(f.dir) < 0 {
			t.Errorf("%s is in no ring: add its folder to ARCHITECTURE.md", f.name)
			continue
		}

		for _, imported := range ownImports(f) {
			switch {
			case mayImport(f.name, imported):
			case slices.Contains(exceptions[f.dir], imported):
				needed[f.dir] = append(needed[f.dir], imported)
			default:
				t.Errorf("%s imports %s, which belongs to %s", f.name, imported, rings[ringOf(imported)].name)
			}
		}
	}

	for dir, packages := range exceptions {
		for _, imported := range packages {
			if !slices.Contains(needed[dir], imported) {
				t.Errorf("%s no longer imports %s, so delete that exception", dir, imported)
			}
		}
	}
}

func TestWhatTheRingsPermit(t *testing.T) {
	for _, tt := range []struct {
		file, imported string
		want           bool
	}{
		{"mirror/mirror.go", "cache", true},
		{"mirror/mirror.go", "internal/admin", false},
		{"mirror/mirror.go", "internal/workflow/runs", false},
		{"instance/node.go", "cache", true},
		{"instance/node.go", "witness", false},
		{"instance/witness.go", "witness", true},
		{"instance/witness.go", "internal/service/vip", false},
		{"ha/ha.go", "flow", true},
	} {
		if got := mayImport(tt.file, tt.imported); got != tt.want {
			t.Errorf("%s may import %s = %v, want %v", tt.file, tt.imported, got, tt.want)
		}
	}
}

func TestTheDesignIsWhatTheExampleOfThePartsLinks(t *testing.T) {
	example, err := parser.ParseFile(token.NewFileSet(), "../../examples/parts/main.go", nil, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	imports := map[string][]string{}
	for _, f := range productFiles(t) {
		imports[f.dir] = append(imports[f.dir], ownImports(f)...)
	}

	linked := map[string]bool{}
	for queue := ownImports(file{ast: example}); len(queue) > 0; queue = queue[1:] {
		if dir := queue[0]; !linked[dir] && !slices.Contains(exceptions["config"], dir) {
			linked[dir] = true
			queue = append(queue, imports[dir]...)
		}
	}

	for _, dir := range slices.Sorted(maps.Keys(imports)) {
		hasCode := dir != "internal/message" // That package has only a comment.
		if isDesign := ringOf(dir) == designRing; hasCode && isDesign != linked[dir] {
			t.Errorf("%s is in the design = %v, but examples/parts links it = %v", dir, isDesign, linked[dir])
		}
	}
}

// A file that no longer wires its extension has to leave the table.
func TestEachListedFileWiresItsExtension(t *testing.T) {
	all := productFiles(t)
	for i, r := range rings {
		for _, folder := range r.folders {
			if _, err := os.Stat("../../" + folder); err != nil {
				t.Errorf("ARCHITECTURE.md lists a missing folder for %s: %v", r.name, err)
			}
		}

		for _, pattern := range r.wiring {
			wires := func(f file) bool {
				matches, _ := path.Match(pattern, f.name) // A malformed pattern matches nothing.
				return matches && slices.ContainsFunc(ownImports(f), func(dir string) bool { return ringOf(dir) == i })
			}
			if !slices.ContainsFunc(all, wires) {
				t.Errorf("ARCHITECTURE.md says that %s wires %s, but no such file imports it", pattern, r.name)
			}
		}
	}
}
