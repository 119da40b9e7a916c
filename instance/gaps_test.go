package instance

import (
	"os"
	"testing"
	"testing/fstest"
	"time"
)

func TestThrottledTime(t *testing.T) {
	for own, want := range map[string]time.Duration{
		"0::/slice/unit\n":  3 * time.Second,
		"0::/slice/other\n": time.Second,
		"0::/\n":            0,
		"3:cpuset:/slice\n2:cpu,cpuacct:/\n0::/\n": 5 * time.Second,
		"":        0,
		"garbage": 0,
	} {
		root := t.TempDir()
		if err := os.CopyFS(root, fstest.MapFS{
			"proc/self/cgroup":                  {Data: []byte(own)},
			"sys/fs/cgroup/cpu.stat":            {Data: []byte("usage_usec 7\n")},
			"sys/fs/cgroup/slice/cpu.stat":      {Data: []byte("nr_throttled 4\nthrottled_usec 1000000\nmore 1\n")},
			"sys/fs/cgroup/slice/unit/cpu.stat": {Data: []byte("nr_throttled 4\nthrottled_usec 2000000\n")},
			"sys/fs/cgroup/cpu/cpu.stat":        {Data: []byte("nr_throttled 4\nthrottled_time 5000000000\n")},
		}); err != nil {
			t.Fatal(err)
		}
		if got := throttledTime(root); got != want {
			t.Errorf("in %q: %v, want %v", own, got, want)
		}
	}
}
