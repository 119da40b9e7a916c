package systemd

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// A machine has one instance for each of its clusters. This file finds the instance for which a unit is prepared, and
// removes the unit from that instance's files when it moves to another one.

// OwnerOf returns the unit of the instance for which a unit is prepared, such as interlok-ha@mail.service, or "". The
// instance's drop-in shows that even if the unit's own one was deleted.
func OwnerOf(unit string) string {
	root := cmp.Or(PreparedAs(unit), unit)
	for path := range Existing([]string{root}) {
		if filepath.Base(path) == root+".conf" {
			return unitOf(path)
		}
	}
	return ""
}

// Owner is like [OwnerOf], but also finds a listed unit that has lost its drop-in, and was prepared under an alias.
func (m Member) Owner() string {
	if m.Listed {
		return cmp.Or(OwnerOf(m.Name), OwnerOf(m.Root))
	}
	return OwnerOf(m.Name)
}

// MovedRoots returns the names under which members of the plan were prepared for other instances. Such a name can be an
// alias. The name of a group is left out if only a part of that group moves.
func (p *Plan) MovedRoots(ctx context.Context, from Definitions, instance string) (roots []string, _ error) {
	for _, m := range p.Members {
		if owner := OwnerOf(m.Name); m.Root == "" || owner == "" || owner == instance {
			continue
		}

		root := cmp.Or(PreparedAs(m.Name), m.Name)
		u, err := from.Unit(ctx, root)
		if err != nil {
			return nil, err
		}
		if u.Name == m.Name {
			roots = append(roots, root)
		}
	}
	return roots, nil
}

// stopLine matches the line with which an instance's unit stops all units that were prepared together.
var stopLine = regexp.MustCompile(`(?m)^(ExecStopPost=.* unit stop) (.*)$`)

// formerOwnersFiles returns the remaining drop-ins of the instances from which units move away. These no longer stop
// the moved units, and keep the lines that the instance needs.
func (s Setup) formerOwnersFiles() Files {
	removed := Files{}
	for path, text := range Existing(s.Moved) {
		if stopLine.MatchString(text) {
			removed[path] = text
		}
	}

	files := Files{}
	for path := range removed {
		for _, other := range dropInsOf(unitOf(path)) {
			if text, _, _ := smallfile.Read(other); removed[other] == "" && rootOf(text) != "" {
				files[other] = string(text)
			}
		}
	}
	maps.Copy(files, KeepNeeds(removed))

	for path, text := range files {
		files[path] = withoutStopOf(Names(s.Plan.Members), text)
	}
	return files
}

// dropInsOf returns the paths of a unit's drop-ins.
func dropInsOf(unit string) []string {
	all, _ := filepath.Glob(unitFolder + "/*.d/*.conf") // fails only for a wrong pattern
	return slices.DeleteFunc(all, func(path string) bool { return unitOf(path) != unit })
}

// withoutStopOf removes units from the stopLine of a drop-in.
func withoutStopOf(units []string, dropIn string) string {
	isRemoved := func(word string) bool { return slices.Contains(units, strings.ReplaceAll(word, `\\`, `\`)) }
	return stopLine.ReplaceAllStringFunc(dropIn, func(line string) string {
		parts := stopLine.FindStringSubmatch(line)
		remaining := slices.DeleteFunc(strings.Fields(parts[2]), isRemoved)
		return parts[1] + " " + strings.Join(remaining, " ")
	})
}
