package instance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// during runs n while do runs, and returns the loss that the check of the directories has found before that.
func during(t *testing.T, n *Node, do func()) (loss string) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- n.Run(ctx) }()
	async.Poll(ctx, masterPollInterval/10, n.hasMastersLog)
	n.checkLeftBehind(ctx) // Run calls it too, but at a time that the test cannot wait for
	loss = n.facts(election.View{}).OpenLoss
	do()
	stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	return loss
}

// writeAs runs n as the master, writes an entry, and returns its state directory and the loss that it has reported.
func writeAs(t *testing.T, n *Node) (dir, loss string) {
	t.Helper()
	return n.settings.StateDir, during(t, n, func() { writeEntry(t, n) })
}

func writeEntry(t *testing.T, n *Node) {
	t.Helper()
	entries, _ := n.Cache("")
	written := func() bool { return entries.Put(t.Context(), "k", nil) == nil }
	if !async.Poll(t.Context(), masterPollInterval/10, written) {
		t.Error("the entry was not written")
	}
}

func openNamed(t *testing.T, c *cluster, name string, set ...string) *Node {
	t.Helper()
	return openInDefaultDir(t, c.config(name, set...), "host")
}

func move(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

func wantLeft(t *testing.T, when, loss, dir string) {
	t.Helper()
	if strings.Contains(loss, "left behind") != (dir != "") || !strings.Contains(loss, dir) {
		t.Errorf("%s the loss is %q, want the directory %q", when, loss, dir)
	}
}

// A rename beside a backup raises no alarm, but a return to that backup does.
func TestLeftBehindByARename(t *testing.T) {
	system.Test(t)
	t.Parallel()
	c := newCluster(t)
	lead := func(host string) (dir, loss string) { return writeAs(t, openOnHost(t, c.config(host), host)) }
	old, _ := lead("old")
	if err := os.CopyFS(old+".bak", os.DirFS(old)); err != nil {
		t.Fatal(err)
	}
	dir, loss := lead("new")
	wantLeft(t, "after a rename", loss, "")
	move(t, old+".bak", old)
	if err := os.Chmod(old, 0o700); err != nil {
		t.Fatal(err)
	}
	_, loss = lead("old")
	wantLeft(t, "after the return", loss, dir)
}

// Only a slave has the directory with the cluster's earlier entries, and the new master uses the same epoch again.
func TestLeftBehindOnASlave(t *testing.T) {
	system.Test(t)
	t.Parallel()
	c := newCluster(t)
	dir, _ := writeAs(t, openOnHost(t, c.config("b"), "b"))
	move(t, dir, dir+".bak")
	elsewhere := c.config("a")
	elsewhere.Environ = []string{"HOME=" + c.dir, "XDG_STATE_HOME=" + filepath.Join(c.dir, "elsewhere")}
	loss := during(t, openOnHost(t, elsewhere, "a"), func() {
		wantLeft(t, "on the slave", during(t, openOnHost(t, c.config("c"), "c"), func() {}), dir+".bak")
	})
	wantLeft(t, "on the master", loss, "")
}

// An instance that gets a name starts empty, and one that returns to a name starts with that name's stale cache.
func TestLeftBehindByAChosenName(t *testing.T) {
	system.Test(t)
	t.Parallel()
	c := newCluster(t)
	dir, _ := writeAs(t, openOnHost(t, c.config("host"), "host"))
	_, loss := writeAs(t, openNamed(t, c, "a"))
	wantLeft(t, "at the first start", loss, dir)
	latest, _ := writeAs(t, openNamed(t, c, "z"))
	returned := openNamed(t, c, "a")
	_, loss = writeAs(t, returned)
	wantLeft(t, "after the return", loss, latest+`" (last write: epoch 3`)
	wantLeft(t, "after the return", loss, dir+`" (last write: epoch 1`)
	if err := returned.leftBehind.Clear(); err != nil {
		t.Fatal(err)
	}
	_, loss = writeAs(t, openNamed(t, c, "a"))
	wantLeft(t, "at the next start", loss, "")
	_, loss = writeAs(t, openNamed(t, c, "new"))
	wantLeft(t, "under a new name", loss, `/a" (last write: epoch 5`)
	_, loss = writeAs(t, openNamed(t, c, "b", "failover.cache.persist=false"))
	wantLeft(t, "without a copy on disk", loss, "")
}

// A start without a write does not make a directory seem later, and moving one of two away raises no new alarm.
func TestLeftBehindInTwoDirectories(t *testing.T) {
	system.Test(t)
	t.Parallel()
	c := newCluster(t)
	older, _ := writeAs(t, openNamed(t, c, "a"))
	newer, _ := writeAs(t, openNamed(t, c, "b"))
	during(t, openNamed(t, c, "a"), func() {})
	n := openNamed(t, c, "c")
	loss := during(t, n, func() {})
	wantLeft(t, "at the first start", loss, newer+`" (last write: epoch 2`)
	wantLeft(t, "at the first start", loss, older+`" (last write: epoch 1`)
	if err := n.leftBehind.Clear(); err != nil {
		t.Fatal(err)
	}
	move(t, newer, filepath.Join(c.dir, "imported"))
	wantLeft(t, "at the next start", during(t, openNamed(t, c, "c"), func() {}), "")
}

// A slave stops, and later leads without the rest of that term. Under chosen names that is a neighbour's ordinary loss.
func TestLeftBehindInATerm(t *testing.T) {
	system.Test(t)
	t.Parallel()
	for _, byHost := range []bool{true, false} {
		c := newCluster(t)
		open := func(name string) *Node {
			if byHost {
				return openOnHost(t, c.config(name), name)
			}
			return openNamed(t, c, name)
		}
		a := open("a")
		during(t, a, func() {
			during(t, open("b"), func() {})
			writeEntry(t, a)
		})
		want := ""
		if byHost {
			want = a.settings.StateDir
		}
		wantLeft(t, "without the end of the term", during(t, open("b"), func() {}), want)
	}
}

// In protocol 3.3 the directory of a new name uses the same epochs as that of the former one.
func TestLeftBehindInProtocol33(t *testing.T) {
	system.Test(t)
	t.Parallel()
	c := newCluster(t)
	lead := func(name string) (dir, loss string) {
		cfg := c.config(name)
		cfg.Set = []string{
			"failover.name=" + name, fmt.Sprint("failover.cluster=run-", c.port), "failover.interface=lo",
			"failover.multicast.group=239.201.3.3", fmt.Sprint("failover.multicast.port=", c.port),
			"failover.cache.group=239.201.3.4", fmt.Sprint("failover.cache.port=", c.cachePort),
			"failover.ping.interval.seconds=200ms", "failover.instance.timeout.seconds=1s",
		}
		return writeAs(t, openInDefaultDir(t, cfg, "host"))
	}
	lead("a")
	lead("a")
	latest, _ := lead("b")
	_, loss := lead("c")
	wantLeft(t, "under a third name", loss, latest)
	_, loss = lead("a")
	wantLeft(t, "after the return", loss, latest)
}
