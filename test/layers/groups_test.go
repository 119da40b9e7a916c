package layers

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// group is a row of the table of groups in ARCHITECTURE.md. Its packages may import each other, and those of the
// groups below it.
type group struct {
	name    string
	folders []string
}

// groups are ordered from the top.
var groups = readGroups()

func readGroups() (all []group) {
	page, err := os.ReadFile("../../ARCHITECTURE.md")
	if err != nil {
		panic(err)
	}

	_, rest, _ := strings.Cut(string(page), "| group | its job | folders |\n|---|---|---|\n")
	table, _, _ := strings.Cut(rest, "\n\n")
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		folders := regexp.MustCompile(`[\w/-]+`).FindAllString(cells[3], -1)
		all = append(all, group{name: strings.TrimSpace(cells[1]), folders: folders})
	}
	return all
}

// groupOf returns the index of the group with the nearest folder that contains a package, or -1. The module's root
// package, which has only a comment, is in the top group.
func groupOf(dir string) int {
	if dir == "." {
		return 0
	}

	for ; dir != "."; dir = path.Dir(dir) {
		if i := slices.IndexFunc(groups, func(g group) bool { return slices.Contains(g.folders, dir) }); i >= 0 {
			return i
		}
	}
	return -1
}

func TestTheFoldersOfTheGroupsExist(t *testing.T) {
	for _, g := range groups {
		for _, folder := range g.folders {
			if _, err := os.Stat("../../" + folder); err != nil {
				t.Errorf("ARCHITECTURE.md lists a missing folder in the group %q: %v", g.name, err)
			}
		}
	}
}
