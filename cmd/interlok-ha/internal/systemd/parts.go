package systemd

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// A group such as Debian's postgresql.service starts well without its parts, and a part that is masked or no longer
// pulled in is no member of the plan. Only its drop-in shows that it is missing.

// isHollow reports whether none of the members does any work.
func (p *Plan) isHollow() bool {
	return !slices.ContainsFunc(p.Members, func(m Member) bool { return !m.isGroup() })
}

// lostParts returns a sentence for each missing unit that `unit setup` has prepared as a part of a listed one.
// files are those that it has written. While other members work, only a part that is still pulled in counts.
func (p *Plan) lostParts(files Files) (list []string) {
	for _, path := range slices.Sorted(maps.Keys(files)) {
		part := strings.TrimSuffix(filepath.Base(filepath.Dir(path)), ".d")
		if path != dropInOf(part) || p.has(part) {
			continue
		}
		if p.isHollow() || slices.ContainsFunc(p.Members, func(m Member) bool { return m.pullsPart(part) }) {
			root := rootOf([]byte(files[path]))
			list = append(list, fmt.Sprintf("%s would not start %s, which is masked, missing or disabled; restore it, "+
				"or if it is no longer needed, as root: interlok-ha unit setup %s", root, part, Quote([]string{root})))
		}
	}
	return list
}

func (m Member) pullsPart(name string) bool {
	return slices.Contains(m.Pulls, name) || slices.Contains(m.Triggers, name)
}
