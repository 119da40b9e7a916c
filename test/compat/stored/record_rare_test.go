//go:build linux

package stored

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// recordSingle records one instance with runs that have rare fields: a cancelled run whose function has returned after
// a crash, and a value in Python with a field that was never set.
func recordSingle(t *testing.T) {
	c := newCluster(t, recordedPrograms, append(timing, "failover.quorum=1")...)
	c.start("a")
	c.awaitSync()

	crashing := c.openShop("a", c.shop, "begin", "bookings/retried-booking")
	c.awaitRest("a")
	c.do("a", "messages", "cancel", "retried-booking")
	check(crashing.Wait())

	returning := c.openShop("a", c.shop, "begin")
	lab.Wait(t, "the end of the cancelled run", patience, func() bool {
		return slices.ContainsFunc(c.messages("a", ""), func(m message) bool { return m.State == "cancelled" })
	})
	returning.kill()

	inPython := c.openShop("a", c.python, filepath.Join(c.modules, "shop.py"), "begin", "py_labels/open")
	c.awaitRest("a")
	inPython.kill()
	c.awaitRest("a")

	l := c.listAll("a")
	c.stop("a")
	c.save("single", l)
}

// recordDiverged records a copy with two diverged entries that were committed. The cluster has completed the work of
// one of them. The tests of package cache read that file.
func recordDiverged(t *testing.T) {
	c := newCluster(t, recordedPrograms, append(timing, "failover.quorum=2")...)
	for _, name := range []string{"a", "b", "c"} {
		c.start(name)
	}
	c.awaitVoters(3)
	c.makeMaster("a")
	c.do("a", "cache", "put", "--in-flight", "completed", "begun")
	c.awaitRest("a")

	c.stop("b")
	c.do("a", "cache", "put", "--in-flight", "completed", "continued")
	c.do("a", "cache", "put", "--in-flight", "missed", "begun")
	c.awaitRest("a")
	c.stop("c", "a")

	// An operator forces the instance that lacks those writes.
	c.start("b")
	lab.Wait(t, "the forced promotion", patience, func() bool {
		return c.command("b", "promote", "--force", "--yes").Run() == nil
	})
	c.awaitSync()
	c.do("b", "cache", "rm", "completed")

	c.start("a")
	c.awaitSync()
	lab.Wait(t, "the diverged entries", patience, func() bool { return len(c.entries("b", "&orphans=true")) == 2 })
	c.stop("a", "b")
	write("diverged.copy", string(must(os.ReadFile(filepath.Join(c.StateDir("b"), "cache.copy")))))
}
