//go:build linux

package stored

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
	"github.com/interlok-ha/interlok-ha/test/tempdir"
)

func TestMain(m *testing.M) {
	lab.PollSlowly()
	removeTempDirs := tempdir.KeepInMemory()
	code := lab.Main(m, system.Wanted())
	removeTempDirs()
	os.Exit(code)
}

func todaysPrograms(t *testing.T) programs {
	t.Helper()
	system.Test(t)
	p := programs{instance: lab.Binary(), shop: filepath.Join(t.TempDir(), "shop"), modules: t.TempDir()}
	lab.Do(t, ".", "go", "build", "-trimpath", "-o", p.shop, "./testdata/shop")

	// Python starts dozens of times, so its modules are compiled once, and a version manager's wrapper is left out.
	lab.Do(t, ".", "cp", "-r", "../../../clients/python/src/interlok_ha", "testdata/shop/shop.py", p.modules)
	lab.Do(t, ".", "python3", "-m", "compileall", "-q", p.modules)
	p.python = strings.TrimSpace(lab.Do(t, ".", "python3", "-c", "import sys; print(sys.executable)"))
	return p
}

func TestClustersOpenWhole(t *testing.T) {
	p := todaysPrograms(t)
	for _, r := range clusters(t) {
		files := strings.Fields(lab.Do(t, ".", "tar", "--list", "--file", r.archive()))
		for file, open := range map[string]func(*cluster, recording){
			"state/": openStateDirectories, "backup": openBackup, "export": openExport,
		} {
			if !slices.Contains(files, "./"+file) {
				continue
			}

			t.Run(filepath.Join(r.release, r.name, file), func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, p, r.of("setting")...)
				r.unpack(t, c.Dir)
				open(c, r)
			})
		}
	}
}

func openStateDirectories(c *cluster, r recording) {
	renewGaps(c)
	master := startRecorded(c, r)

	status := c.running[master].WaitStatus("a master", patience, func(s admin.Status) bool { return s.Master != nil })
	if epoch := status.Master.Epoch; epoch <= r.epoch() {
		c.t.Errorf("the epoch is %d, want more than the recorded %d", epoch, r.epoch())
	}
	expectAccidents(c, master, r)

	for _, dir := range must(os.ReadDir(c.StateDir(""))) {
		if c.running[dir.Name()] == nil {
			c.start(dir.Name(), "failover.candidate=false")
		}
	}
	c.awaitSync()
	expectHistory(c, master, r)

	for name := range c.running {
		expectData(c, name, r)
		if exists(filepath.Join(c.StateDir(name), "cache.aside")) {
			c.t.Errorf("%s has set its cache aside", name)
		}
	}
	finishWork(c, master, r)
}

// startRecorded starts the instances that elect the first master, and returns its name.
func startRecorded(c *cluster, r recording) string {
	if r.name != "voters" {
		c.start(r.master())
		return c.awaitSync()
	}

	// The last master a has crashed, and cannot be fenced. So b starts its service only if it recognises a, which
	// returns as a slave. The releases without a history leave nobody to fence.
	fence := filepath.Join(c.Dir, "fence")
	check(os.WriteFile(fence, []byte("#!/bin/sh\ntouch \"$0.tried\"\nexit 1\n"), 0o700))
	started := filepath.Join(c.Dir, "started")

	c.start("c", "failover.candidate=false")
	c.startCommand("b", []string{"sh", "-c", `touch "$0"; exec sleep 1000`, started}, "failover.fence.command="+fence)
	lab.Wait(c.t, "a master among b and c", patience, func() bool { return exists(fence+".tried") || exists(started) })
	if missing := without(r.only("voters"), c.listPast("b")); len(missing) > 0 {
		c.t.Errorf("the cluster has %d voters, want %q", c.agreedVoters("b"), missing)
	}

	c.start("a", "failover.candidate=false")
	lab.Wait(c.t, "the start of the service on b", patience, func() bool { return exists(started) })
	return c.awaitSync()
}

// expectHistory waits until the master has collected the recorded history from all instances.
func expectHistory(c *cluster, master string, r recording) {
	var missing []string
	defer func() {
		if len(missing) > 0 {
			c.t.Errorf("the history lacks\n%s", strings.Join(missing, "\n"))
		}
	}()

	lab.Wait(c.t, "the whole history", patience, func() bool {
		missing = without(r.only("term", "change"), c.listPast(master))
		return len(missing) == 0
	})
}

// gapTime matches the time of a gap in the heartbeats, in the file "history".
var gapTime = regexp.MustCompile(`"time":"[^"]+"(,"text":"a gap)`)

// renewGaps moves the recorded gaps in the heartbeats to the present, because they are reported only for a day.
func renewGaps(c *cluster) {
	now := `"time":"` + time.Now().Format(time.RFC3339) + `"$1`
	for _, path := range must(filepath.Glob(filepath.Join(c.StateDir("*"), "history"))) {
		check(os.WriteFile(path, gapTime.ReplaceAll(must(os.ReadFile(path)), []byte(now)), 0o600))
	}
}

// startAlone starts a cluster of one new instance, after prepare has been called with the instance's settings.
func startAlone(c *cluster, prepare func(flags ...string)) string {
	const name = "new"
	c.settings = []string{"failover.quorum=1", "failover.delay=200", "failover.retries=10"}
	prepare("--cluster", c.Name, "--name", name,
		"--set", "failover.quorum=1", "--set", "failover.key=none", "--set", "failover.state.dir="+c.StateDir(name))
	c.start(name)
	return c.awaitSync()
}

func openBackup(c *cluster, r recording) {
	master := startAlone(c, func(flags ...string) {
		c.Do(append([]string{"restore", filepath.Join(c.Dir, "backup")}, flags...)...)
	})
	expectData(c, master, r)
	finishWork(c, master, r)
}

func openExport(c *cluster, r recording) {
	master := startAlone(c, func(...string) {})
	load := c.command(master, "cache", "import")
	load.Stdin = strings.NewReader(string(must(os.ReadFile(filepath.Join(c.Dir, "export")))))
	output(c.t, load)

	// In the term of an import, runs with an order key wait a minute for those that may still arrive.
	c.stop(master)
	c.start(master)
	c.awaitSync()
	expectData(c, master, r)
	finishWork(c, master, r)
}

// expectData compares the caches of an instance with the listing of the release.
func expectData(c *cluster, name string, r recording) {
	c.t.Helper()
	want := r.only(slices.Concat(entryKinds, messageKinds)...)
	got := c.listData(name)
	if len(r.of("message")) == 0 { // The release has listed messages only as entries.
		got = got.only(entryKinds...)
	}

	if missing := without(want, got); len(missing) > 0 {
		c.t.Errorf("%s lacks\n%s", name, strings.Join(missing, "\n"))
	}
	if added := without(got, want); len(added) > 0 {
		c.t.Errorf("%s also has\n%s", name, strings.Join(added, "\n"))
	}
}
