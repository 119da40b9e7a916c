//go:build linux

package e2e

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/findings"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// spoil makes the state of an instance that has ended unreadable.
func spoil(t *testing.T, c *lab.Cluster, name string) {
	t.Helper()
	slots, _ := filepath.Glob(filepath.Join(c.StateDir(name), "state.*"))
	if len(slots) == 0 {
		t.Fatalf("%s has saved no state", name)
	}
	for _, f := range slots {
		if err := os.WriteFile(f, bytes.Repeat([]byte("x"), 69), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// TestEpochSurvives restarts a lone master: its next reign has a greater token.
func TestEpochSurvives(t *testing.T) {
	t.Parallel()
	c := lab.New(t, lab.Fast...)
	for n := range 3 {
		a := c.Start("a", c.Worker()...)
		c.Settled(soon)
		c.WaitSpans(n + 1)
		a.KillHard()
	}
	c.NoOverlap() // which checks that tokens grow
}

// TestSpoiledState has both slots unreadable. Without a quorum the instance
// warns and goes on.
func TestSpoiledState(t *testing.T) {
	t.Parallel()
	c := lab.New(t, lab.Fast...)
	a := c.Start("a", c.Worker()...)
	c.Settled(soon)
	a.KillHard()
	spoil(t, c, "a")
	again := c.Start("a", c.Worker()...)
	again.WaitLog("The saved state cannot be read", 1, soon)
	c.Settled(soon, again)
}

// TestSpoiledVoter has both slots unreadable, with a quorum: it grants nothing
// until a majority of the others told it their epochs.
func TestSpoiledVoter(t *testing.T) {
	t.Parallel()
	c := lab.New(t, append([]string{"failover.quorum=2"}, lab.Fast...)...)
	for _, name := range []string{"a", "b", "c"} {
		c.Start(name)
	}
	m := c.Settled(2 * soon)
	others := c.Others(m)
	c.WaitVotersStored(2*soon, append(others, m)...)
	for _, i := range append(others, m) {
		i.KillHard()
	}
	spoil(t, c, others[0].Name)
	// The spoiled one and one other: no majority of the others, so no master.
	c.Start(others[0].Name).WaitLog("The saved state cannot be read", 1, soon)
	c.Start(others[1].Name)
	promotions := c.Promotions()
	lab.Never(t, "a voter that lost its memory makes a majority", 4*time.Second, func() bool { return c.Promotions() > promotions })
	c.Start(m.Name)
	c.Settled(2 * soon)
}

// TestFullDisk has a state directory that takes nothing more. Without a quorum
// the instance claims in memory and warns; with one it does not claim.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	if !lab.IsRoot() {
		t.Skip("mounting a small file system needs root")
	}
	for _, tt := range []struct {
		name  string
		flags uintptr
	}{{"full", 0}, {"read-only", syscall.MS_RDONLY}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := lab.New(t, lab.Fast...)
			for _, name := range []string{"a", "q"} {
				dir := c.StateDir(name)
				if err := os.MkdirAll(dir, 0o700); err != nil {
					t.Fatal(err)
				}
				if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64k,mode=0700"); err != nil {
					t.Skipf("mount a tmpfs: %v", err)
				}
				t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
				// The lock is there already, as after an earlier start.
				if err := os.WriteFile(filepath.Join(dir, "lock"), []byte("1\n"), 0o600); err != nil {
					t.Fatal(err)
				}
				if tt.flags == 0 {
					fill(t, filepath.Join(dir, "filler"))
				} else if err := syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT|tt.flags, "size=64k"); err != nil {
					t.Skipf("remount: %v", err)
				}
			}
			a := c.Start("a", c.Worker()...)
			q := c.Run(lab.Run{Name: "q", Set: []string{"failover.quorum=1", "failover.cluster=" + c.Name + "q"}})
			c.Settled(soon, a)
			a.WaitLog("State not saved", 1, soon)
			lab.Never(t, "it claims with a quorum and no memory", 2*time.Second, func() bool {
				return q.Promotions() > 0 || q.Ended() || a.Ended()
			})
			if s := a.MustStatus(); s.Instance.State != admin.StateMaster {
				t.Errorf("without a quorum it is %s, want master", s.Instance.State)
			}
		})
	}
}

// fill writes until there is no room.
func fill(t *testing.T, name string) {
	t.Helper()
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for range 1 << 20 {
		if _, err := f.Write(make([]byte, 512)); err != nil {
			return
		}
	}
	t.Fatal("the file system does not fill")
}

// TestSurvivorComesLast has two machines of three lose their state directories and found an empty cluster. The third
// keeps its entries, and the cluster has them again after the remedy that its status names.
func TestSurvivorComesLast(t *testing.T) {
	t.Parallel()
	c := lab.New(t, append([]string{"failover.quorum=2", "failover.cache.commit=disk", "failover.voters=a;b;s"},
		lab.Fast...)...)
	first := []*lab.Instance{c.Start("a"), c.Start("b"), c.Start("s")}
	c.Do("cache", "put", "k", "v", "--instance", c.Settled(2*soon).Name)
	lab.Wait(t, "s has the entry", soon, func() bool { return c.CLI("cache", "get", "k", "--instance", "s").Code == 0 })
	first[0].KillHard()
	first[1].KillHard()
	first[2].Signal(syscall.SIGTERM) // it saves its copy
	first[2].Exit(4 * soon)
	if err := errors.Join(os.RemoveAll(c.StateDir("a")), os.RemoveAll(c.StateDir("b"))); err != nil {
		t.Fatal(err)
	}
	empty := []*lab.Instance{c.Start("a"), c.Start("b")}
	c.Settled(4*soon, empty...)
	survivor := c.Start("s")
	survivor.WaitStatus("reports the other cluster", soon, func(s admin.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p admin.Finding) bool { return p.Code == admin.ProblemTwoClusters })
	})
	const warning = "promote --force in this group would replace the entries of a at "
	lab.Wait(t, "promote --force names both groups", soon, func() bool {
		r := c.CLI("promote", "--force", "--instance", "s")
		return r.Code == 2 && strings.Contains(r.Stderr, warning) && strings.Contains(r.Stderr, "with those of s")
	})
	for _, i := range empty {
		i.KillHard()
		if err := os.RemoveAll(c.StateDir(i.Name)); err != nil {
			t.Fatal(err)
		}
	}
	c.Do("cache", "get", "k", "--instance", c.Settled(4*soon, survivor, c.Start("a"), c.Start("b")).Name)
}

// TestSpoiledMajority has the voter lose its state whose vote every majority
// needs: nobody else can tell what it granted, so an operator has to say that it
// may go on.
func TestSpoiledMajority(t *testing.T) {
	t.Parallel()
	c := lab.New(t, append([]string{"failover.quorum=2"}, lab.Fast...)...)
	two := lab.Run{Name: "a", Set: []string{"failover.votes=2"}}
	a, b := c.Run(two), c.Start("b")
	c.Settled(2 * soon)
	c.WaitVotersStored(2*soon, a, b)
	a.KillHard()
	b.KillHard()
	spoil(t, c, "a")
	a, b = c.Run(two), c.Start("b")
	a.WaitStatus("tells what is missing", soon, func(s admin.Status) bool {
		return strings.Contains(findings.Whole(s.Problems...), "promote --force")
	})
	lab.Never(t, "a voter that lost its memory elects", 2*time.Second, func() bool { return a.Promotions()+b.Promotions() > 0 })
	c.Do("promote", "--force", "--yes", "--instance", "a")
	c.Settled(2*soon, a, b)
	a.KillHard() // it remembers again
	c.Settled(2*soon, c.Run(two), b)
}
