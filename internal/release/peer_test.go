package release

import (
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	for name, c := range map[string]struct {
		peer Levels
		want string
	}{
		"unknown":          {},
		"the same":         {peer: Own()},
		"the oldest":       {peer: Levels{Level: OldestLevel}},
		"the next":         {peer: Levels{Level: Level + 1, Oldest: Level}},
		"too old":          {Levels{Level: OldestLevel - 1}, `"b" runs a release before ` + OldestVersion},
		"the next but one": {Levels{Level: Level + 2, Oldest: Level + 1}, `"b" runs a release that is too new`},
	} {
		err := c.peer.Check("b")
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: Check = %v, want %q in it", name, err, c.want)
		}
	}
}
