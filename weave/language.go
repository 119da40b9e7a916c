package weave

import (
	"bytes"
	"cmp"
	"go/version"
	"strings"
)

// The copy of package hook belongs to the program's module, whose go.mod may name an older language than it needs.

// hookLanguage is the version of the language in which the copied files are written.
const hookLanguage = "go1.22"

// withLanguage returns a copied file with a build constraint, which also sets the language of that file.
func withLanguage(text []byte) []byte {
	if rest, ok := bytes.CutPrefix(text, []byte("//go:build ")); ok {
		constraint, rest, _ := bytes.Cut(rest, []byte("\n"))
		return append([]byte("//go:build "+hookLanguage+" && ("+string(constraint)+")\n"), rest...)
	}
	return append([]byte("//go:build "+hookLanguage+"\n\n"), text...)
}

// lacksGenerics reports whether the code of a module cannot call a generic function, such as hook.Number.
func (m *module) lacksGenerics() bool {
	return m != nil && version.Compare("go"+cmp.Or(m.GoVersion, "1.16"), "go1.18") < 0
}

// withoutGenerics returns the Go expression for an id with hook.AnyNumber in place of the generic hook.Number.
func withoutGenerics(id string) string {
	return strings.Replace(id, "hook.Number(", "hook.AnyNumber(", 1)
}

// anyNumberSource is added to the copy of package hook if a module's Go version has no generics.
const anyNumberSource = `package hook

import "reflect"

var AnyNumber = func(n any) string {
	v := reflect.ValueOf(n)
	if v.CanInt() {
		return Number(v.Int())
	}
	return Number(v.Uint())
}
`
