package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cgroupfs"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/host/userdir"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// masterWork describes the command or the units that an instance runs while it is master.
type masterWork struct {
	command []string
	environ []string
	cgroup  workload.Cgroup
	unitWork
}

// workOf returns what this instance runs as master: a command, perhaps with the cgroup of its containers, or systemd
// units. It returns an error if the instance would be unable to kill them, because they could then go on running beside
// the next master's.
func (a *app) workOf(ctx context.Context, s *config.Settings, command []string) (w masterWork, err error) {
	w = masterWork{command: command, environ: a.environ}
	if w.cgroup, err = checkWork(ctx, s, command, workload.Cgroup.Check); err != nil {
		return w, err
	}

	if s.Election.Candidate && len(s.Units) > 0 {
		err = w.useUnits(ctx, s)
	}
	return w, err
}

// checkWork makes the checks of workOf that need no running unit, and so serve `config check` and `doctor` too. It
// returns the cgroup of the command's containers, if there is one. check reports why a cgroup cannot be used.
func checkWork(
	ctx context.Context, s *config.Settings, command []string, check func(workload.Cgroup) error,
) (cgroup workload.Cgroup, err error) {
	switch {
	case !s.Election.Candidate: // a witness ignores the units or the cgroup in the shared settings
		err = checkUnitsOfWitness(ctx, s)
	case len(s.Units) > 0 && len(command) > 0:
		err = cli.UsageError("both a COMMAND and failover.workload.unit are given, but only one of them can run",
			"keep one of the two")
	case len(s.Units) == 0 && s.Workload.Cgroup != "":
		cgroup, err = containerCgroup(s.Workload.Cgroup, check)
	}
	return cgroup, err
}

// containerCgroup returns the cgroup that failover.workload.cgroup names. It returns an error if the instance could not
// kill that cgroup, or runs in it.
func containerCgroup(name string, check func(workload.Cgroup) error) (cgroup workload.Cgroup, _ error) {
	if err := cgroupfs.Check(); err != nil {
		return cgroup, cli.UsageError("failover.workload.cgroup: its processes could not be ended: "+err.Error(),
			"boot with systemd.unified_cgroup_hierarchy=1")
	}

	own, _, _ := smallfile.Read("/proc/self/cgroup")
	runsIn := func(name string) bool {
		return bytes.Contains(bytes.ReplaceAll(own, []byte("\n"), []byte("/")), []byte("0::/"+name+"/"))
	}

	cgroup.Dir = cgroupfs.Folder(name)
	if runsIn(name) {
		return cgroup, cli.UsageError("failover.workload.cgroup: this instance runs in "+cgroup.Dir+
			", and would kill itself and all else there",
			"name a cgroup for the containers alone, such as orders.slice")
	}

	// Docker may put the containers into a second cgroup below system.slice, which is then killed too. That one is left
	// out if this instance may not kill it.
	if twin := dockerCgroupfsPath(name); twin != "" && !runsIn(twin) {
		_, err := os.Stat(cgroupfs.Folder("system.slice"))
		// An instance that is not root may have permission for the named cgroup alone.
		if err == nil && check(workload.Cgroup{Dir: cgroupfs.Folder(twin)}) == nil {
			cgroup.Twin = cgroupfs.Folder(twin)
		}
	}

	if err := check(cgroup); err != nil {
		return cgroup, cli.UsageError(fmt.Sprintf("failover.workload.cgroup: its processes could not be ended: %v",
			err),
			"run the instance as root, as Docker is")
	}
	return cgroup, nil
}

// foreseeCgroup is like [workload.Cgroup.Check], but creates nothing. A cgroup that root has created during a check
// would be out of reach for an instance of another user.
func foreseeCgroup(c workload.Cgroup) error {
	outermostMissing := ""
	for dir := c.Dir; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		outermostMissing = dir
	}

	switch {
	case outermostMissing == "":
		return workload.Cgroup{Dir: c.Dir}.Check()
	case !userdir.CanCreate(outermostMissing):
		return fmt.Errorf("this user cannot create %s", outermostMissing)
	}
	return nil
}

// dockerCgroupfsPath returns the cgroup in which Docker's driver cgroupfs puts the containers for the named cgroup.
// That driver treats a name without a leading slash as relative to the slice of the daemon. The result is "" if that
// cgroup could belong to a unit of the machine.
func dockerCgroupfsPath(name string) string {
	base := path.Base(name)
	switch ext := path.Ext(base); {
	case ext == ".slice" && !strings.HasPrefix(base, "system-"):
		return "system.slice/" + base // the settings have expanded a-b.slice to a.slice/a-b.slice
	case !strings.Contains(name, "."):
		return "system.slice/" + name
	}
	return ""
}
