package workload

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// Check returns an error if this process may not kill the processes in the cgroup. It creates a missing
// cgroup, unless systemd manages the cgroup (c.Gate is set).
func (c Cgroup) Check() error {
	if c.Dir == "" {
		return nil
	}

	if c.Gate == "" {
		if err := os.MkdirAll(c.Dir, 0o755); err != nil {
			return err
		}
	}

	f, err := os.OpenFile(filepath.Join(c.Dir, "cgroup.kill"), os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; killing all processes of a cgroup needs Linux 5.14 or later", err)
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), c.secondCgroup().Check())
}

// secondCgroup returns the other cgroup into which a daemon such as Docker may put the processes; see [Cgroup].Twin.
// Its Dir is empty if there is none.
func (c Cgroup) secondCgroup() Cgroup { return Cgroup{Dir: c.Twin} }

// Empty reports whether there is no process in the cgroup and in the cgroups below it.
func (c Cgroup) Empty() bool {
	if c.Dir == "" {
		return true
	}
	events, _, err := smallfile.Read(filepath.Join(c.Dir, "cgroup.events"))
	isEmpty := errors.Is(err, fs.ErrNotExist) || bytes.Contains(events, []byte("populated 0"))
	return isEmpty && c.secondCgroup().Empty()
}

// limit sets the maximum number of child cgroups. A limit of "0" keeps new containers from starting, because each needs
// a child cgroup. It does nothing for a cgroup that systemd manages, where removing the socket c.Gate has that effect.
func (c Cgroup) limit(most string) {
	if c.Dir != "" && c.Gate == "" {
		_ = os.WriteFile(filepath.Join(c.Dir, "cgroup.max.descendants"), []byte(most), 0)
		c.secondCgroup().limit(most)
	}
}

// slowDeath is how long killed processes may take to exit before the keeper removes the floating addresses without
// waiting for them. It is compared with the growing pause between two checks.
const slowDeath = 10 * time.Millisecond

// End kills all processes in the cgroup, and keeps new ones from starting there. It returns when none is
// left, and reports whether there were any to kill.
func (c Cgroup) End() (killed bool) { return c.end(func() {}) }

// end implements End. It calls slow, perhaps repeatedly, if the killed processes take long to exit.
func (c Cgroup) end(slow func()) (killed bool) {
	if c.Dir == "" { // there is no cgroup to end
		return false
	}

	_ = os.Remove(c.Gate) // fails if there is none
	c.limit("0")
	killed = c.secondCgroup().end(slow)
	c.Twin = ""

	for pause := 100 * time.Microsecond; ; pause = min(2*pause, 50*time.Millisecond) {
		if c.Empty() {
			if c.Gate == "" {
				prune(c.Dir)
			}
			if c.Empty() {
				return killed
			}
		}

		killed = true
		_ = os.WriteFile(filepath.Join(c.Dir, "cgroup.kill"), []byte("1"), 0)
		if pause > slowDeath {
			slow()
		}
		time.Sleep(pause)
	}
}

// prune removes the empty cgroups below dir. A container that is still being set up then loses its cgroup,
// and cannot start.
func prune(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if below := filepath.Join(dir, e.Name()); e.IsDir() {
			prune(below)
			_ = os.Remove(below)
		}
	}
}
