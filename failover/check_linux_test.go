package failover

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// listing describes all files in a directory, so that two listings differ after a change.
func listing(t *testing.T, dir string) (all string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, _ fs.DirEntry, err error) error {
		info, statErr := os.Lstat(filepath.Join(dir, path))
		if statErr == nil {
			all += fmt.Sprintln(path, info.Mode(), info.Size(), info.ModTime())
		}
		return errors.Join(err, statErr)
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestCheckForeseesOpen(t *testing.T) {
	share := func(s *Store) error { return errors.Join(s.Close(), os.Chmod(s.dir, 0o770)) }
	upgrade := func(s *Store) error {
		return errors.Join(s.Close(), os.WriteFile(s.slot(0), []byte("ILHASTA9"), 0o600))
	}
	backUp := func(s *Store) error { return errors.Join(share(s), os.Rename(s.dir, s.dir+".bak")) }
	renamed := Named{Name: "new", ByHost: true}
	for name, tt := range map[string]struct {
		change  func(*Store) error
		next    Named
		refused bool
	}{
		"the former one is usable":        {(*Store).Close, renamed, false},
		"the former one is in use":        {func(*Store) error { return nil }, renamed, false},
		"the former one is shared":        {share, renamed, true},
		"a later release wrote it":        {upgrade, renamed, true},
		"a backup is shared":              {backUp, renamed, false},
		"a chosen name takes over none":   {share, Named{Name: "new"}, false},
		"a chosen directory has no other": {share, Named{Name: "new", ByHost: true, Chosen: true}, false},
		"its own is shared":               {share, Named{Name: "old", ByHost: true}, true},
	} {
		l := lodging{t, t.TempDir()}
		s, _, _ := l.start("old")
		if err := tt.change(s); err != nil {
			t.Fatal(err)
		}
		tt.next.Dir = filepath.Join(l.above, tt.next.Name)
		before := listing(t, l.above)
		foreseen := tt.next.Check()
		if after := listing(t, l.above); after != before {
			t.Errorf("%s: the check has changed\n%s to\n%s", name, before, after)
		}
		s, _, _, err := tt.next.Open(0)
		if err == nil {
			_ = s.Close()
		}
		if (foreseen != nil) != tt.refused || (err != nil) != tt.refused {
			t.Errorf("%s: Check returns %v, and Open %v", name, foreseen, err)
		}
	}
}
