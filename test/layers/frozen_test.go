package layers

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// partlyFrozen lists the packages in which the files report_*.go are frozen, and the others are not.
var partlyFrozen = []string{"internal/report", "mirror", "profiler"}

// seams has the files that are not frozen but use frozen code, each with the reason.
var seams = map[string]string{
	"internal/report/calls.go":  "A call waits for its answer in the same table as a reported event.",
	"internal/report/stream.go": "One stream carries the calls of Deliver and the reported events.",

	"mirror/cancel.go":  "A cancel also ends a reported message, with its parcels.",
	"mirror/ledger.go":  "A delivery may take over a reported message, but not one that is running.",
	"mirror/message.go": "The stored format has the limits of reported steps and parcels.",
	"mirror/mirror.go":  "The Mirror owns the tracker of reported messages.",
	"mirror/record.go":  "The steps of a delivery have the same limits as reported ones.",
	"mirror/settle.go":  "Settle also ends a reported message, with its parcels.",

	"profiler/deliver.go":           "The plugins see a delivery as the span of a workflow.",
	"profiler/deliver_effect.go":    "The plugins see an effect as the span of a producer.",
	"profiler/deliver_inner.go":     "Reported steps may run inside a delivery.",
	"profiler/deliver_rehearsal.go": "The plugins see all runs of a rehearsal as one span.",
	"profiler/profiler.go":          "The Profiler owns the shards, which buffer the events for the plugins.",
	"profiler/scope.go":             "A context refers to its message in a shard.",
	"profiler/step.go":              "A new step checks its option Once.",
}

func isFrozen(file string) bool { return strings.HasPrefix(path.Base(file), "report_") }

func TestOnlySeamsUseFrozenFiles(t *testing.T) {
	unused := maps.Clone(seams)
	for _, dir := range partlyFrozen {
		for _, d := range declarationsIn(t, dir) {
			for _, user := range d.users {
				if !isFrozen(d.file) || isFrozen(user) {
					continue
				}

				delete(unused, user)
				if seams[user] == "" {
					t.Errorf("%s uses %s of the frozen %s; avoid that, or list it in seams", user, d.name, d.file)
				}
			}
		}
	}

	for file := range unused {
		t.Errorf("%s uses no frozen code; remove it from seams", file)
	}
}

func TestCodeThatOnlyFrozenFilesUseIsInAFrozenFile(t *testing.T) {
	// Frozen hooks call this file, but it belongs to Deliver, and may change.
	const stepsInDeliveries = "profiler/deliver_inner.go"

	isLive := func(file string) bool { return !isFrozen(file) }
	for _, dir := range partlyFrozen {
		for _, d := range declarationsIn(t, dir) {
			mayHaveOtherUsers := token.IsExported(d.name) || d.isField
			mayStay := mayHaveOtherUsers || d.file == stepsInDeliveries
			if isLive(d.file) && !mayStay && !slices.ContainsFunc(d.users, isLive) {
				t.Errorf("only frozen files use %s of %s; move it to one of %q", d.name, d.file, d.users)
			}
		}
	}
}

// declaration is a name that one file of a package declares, and that the package uses.
type declaration struct {
	name, file string
	isField    bool
	// users has the files of the package that use the name.
	users []string
}

// declarationsIn returns the declarations of the package in dir, without its tests.
func declarationsIn(t *testing.T, dir string) []*declaration {
	t.Helper()
	found, err := build.ImportDir(filepath.Join("../..", dir), 0)
	if err != nil {
		t.Fatal(err)
	}

	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range found.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(found.Dir, name), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}

	// Loading the imports would take seconds. Without them the checker reports errors, and still resolves the names of
	// the package itself.
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	checker := types.Config{Error: func(error) {}}
	pkg, _ := checker.Check(dir, positions, files, info)

	fileAt := func(at token.Pos) string { return path.Join(dir, filepath.Base(positions.File(at).Name())) }
	byPlace := map[token.Pos]*declaration{}
	for use, object := range info.Uses {
		if object.Pkg() != pkg {
			continue
		}

		d := byPlace[object.Pos()]
		if d == nil {
			variable, _ := object.(*types.Var)
			d = &declaration{name: object.Name(), file: fileAt(object.Pos())}
			d.isField = variable != nil && variable.IsField()
			byPlace[object.Pos()] = d
		}
		if user := fileAt(use.Pos()); !slices.Contains(d.users, user) {
			d.users = append(d.users, user)
		}
	}
	return slices.Collect(maps.Values(byPlace))
}
