package config

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestFilesOnTheClassPath(t *testing.T) {
	const (
		ours    = `<ehcache><cache name="FAILOVER_CACHE" maxEntriesLocalHeap="10"/></ehcache>`
		plugins = pluginFactory + "=com.adaptris.failover.plugin.FailoverInterlokPluginFactory,log"
	)
	load := func(t *testing.T, files map[string]string, sets ...string) *Settings {
		t.Helper()
		in(t, files)
		src := source(sets...)
		src.File = "bootstrap.properties"
		s, err := Load(src)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	for _, dirs := range [][2]string{{".", "."}, {".", "config"}, {"config", "."}, {"config", "config"}} {
		s := load(t, map[string]string{
			filepath.Join(dirs[0], "bootstrap.properties"):    "failover.retries=7",
			filepath.Join(dirs[1], "ehcache.xml"):             ours,
			filepath.Join(dirs[1], "adp-profiler.properties"): plugins,
		})
		if dirs[0] != dirs[1] { // the files in the other folder are not read
			warns := strings.Contains(strings.Join(textsOf(s.Warnings), "\n"), cacheConfig+"=")
			if !warns || s.Cache.MaxEntries != 100_000 || len(s.Profiler.Plugins) != 1 {
				t.Errorf("in %q: %d entries, plugins %q, %q", dirs, s.Cache.MaxEntries, s.Profiler.Plugins, s.Warnings)
			}
			continue
		}
		if s.Election.Retries != 7 || len(s.Profiler.Plugins) != 2 {
			t.Errorf("in %q: %d retries, plugins %q", dirs, s.Election.Retries, s.Profiler.Plugins)
		}
		if c := s.Cache; c.MaxEntries != 10 || c.MaxMessages != 100_000 {
			t.Errorf("in %q: %d entries, %d messages", dirs, c.MaxEntries, c.MaxMessages)
		}
		if row := s.Shown(cacheEntries); row.Value != "10" || !strings.Contains(row.Meaning, "100000 finished") {
			t.Errorf("config show has %+v, want the value 10, explained with the limit of messages", row)
		}
	}
	s := load(t, map[string]string{"bootstrap.properties": "", "config/ehcache.xml": "<config/>"})
	if len(s.Warnings) > 0 {
		t.Errorf("the file of another program causes %q", s.Warnings)
	}
	both := map[string]string{"bootstrap.properties": "", "ehcache.xml": ours, "config/ehcache.xml": ours}
	if c := load(t, both, cacheEntries+"=5").Cache; c.ConfigFile != "ehcache.xml" || c.MaxMessages != 0 {
		t.Errorf("with two files and the setting: read %s, %d messages", c.ConfigFile, c.MaxMessages)
	}
}
