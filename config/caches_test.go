package config

import (
	"strings"
	"testing"
)

func TestOnlyAWrittenSettingGivesUpDurability(t *testing.T) {
	const replicator = "<cacheEventListenerFactory properties='replicateAsynchronously=true'/>"
	in(t, map[string]string{
		"plain.xml": "<ehcache><cache name='other'/><cache name='FAILOVER_CACHE'/></ehcache>",
		"async.xml": "<ehcache><cache name='FAILOVER_CACHE'>" + replicator + "</cache></ehcache>",
	})

	for _, tt := range []struct {
		sets          string
		commit        Commit
		isSynchronous bool
	}{
		{"", CommitDisk, true},
		{"failover.quorum=2 failover.key=none", CommitDisk, true},
		{"failover.cache.config=plain.xml", CommitDisk, true},
		{"failover.cache.config=async.xml", CommitDisk, false},
		{"failover.cache.replicate.asynchronously=true", CommitDisk, false},
		{"failover.cache.commit=memory", CommitMemory, true},
		{"failover.cache.persist=false", CommitMemory, true},
	} {
		s, err := Load(source(strings.Fields(tt.sets)...))
		if err != nil || len(s.Warnings) > 0 {
			t.Fatalf("%q gives %+v and the error %v, want no warning", tt.sets, s, err)
		}

		if shown := s.Shown(cacheCommit).Value; s.Cache.Commit != tt.commit || shown != string(tt.commit) {
			t.Errorf("%q commits to %s and shows %s, want %s", tt.sets, s.Cache.Commit, shown, tt.commit)
		}
		for _, spec := range s.Cache.Caches {
			if spec.Synchronous != tt.isSynchronous {
				t.Errorf("%q: %s is synchronous: %v, want %v", tt.sets, spec.Name, spec.Synchronous, tt.isSynchronous)
			}
		}
	}
}
