package layers

import (
	"go/doc"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/manual"
)

// TestReference lists each package with the first sentence of its comment. The imports of the packages in dir/internal
// count as those of dir, so that a package can rearrange its parts without a change to that column.
func TestReference(t *testing.T) {
	purposes, imports := map[string]string{}, map[string][]string{}
	for _, f := range files(t, "../..") {
		if isOutside(f.dir) {
			continue
		}
		if purposes[f.dir] == "" {
			purposes[f.dir] = new(doc.Package).Synopsis(f.ast.Doc.Text())
		}
		owner, _, _ := strings.Cut(f.dir, "/internal/")
		for _, spec := range f.ast.Imports {
			dir, own := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+"/")
			if own && !strings.Contains("/"+dir, "/internal/") && dir != owner {
				imports[owner] = append(imports[owner], dir)
			}
		}
	}
	page := "# Packages\n\n[ARCHITECTURE.md](../../ARCHITECTURE.md) says how they work together. " +
		"The imports leave out internal packages, and include those of the package's own folder `internal`.\n" +
		manual.Header("package", "purpose", "imports")
	for _, dir := range slices.Sorted(maps.Keys(purposes)) {
		slices.Sort(imports[dir])
		page += manual.Row(manual.Code(dir), purposes[dir], manual.Code(slices.Compact(imports[dir])...))
	}
	manual.Generated(t, "docs/dev/packages.md", page)
}
