package cache

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
)

// A master reads these two flags when it decides whether to resume the work of a diverged entry.
func TestRecordedDivergedEntriesKeepTheirFlags(t *testing.T) {
	files, _ := filepath.Glob("../test/compat/stored/testdata/*/diverged.copy") // The pattern is valid.
	if len(files) == 0 {
		t.Fatal("no release has a recording")
	}

	type flags struct{ inFlight, committed, workCompleted bool }
	want := map[string]flags{
		"missed":    {inFlight: true, committed: true},
		"completed": {committed: true, workCompleted: true},
	}

	for _, file := range files {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) {
			dir := t.TempDir()
			recorded, err := os.ReadFile(file)
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, "cache.copy"), recorded, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}

			c := openCache(t, keptIn(dir), func(cfg *Config) { cfg.Cluster = "shop" })
			got := map[string]flags{}
			for id, o := range c.local.diverged {
				got[id.key] = flags{o.inFlight, o.committed, o.workCompleted}
			}
			if !maps.Equal(got, want) {
				t.Errorf("the diverged entries are %+v, want %+v", got, want)
			}
		})
	}
}
