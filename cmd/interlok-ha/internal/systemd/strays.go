package systemd

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/smallfile"
)

// searchInterval is the time between two searches for strays. Each reads the whole process table.
const searchInterval = 5 * time.Second

// process is an entry of the process table.
type process struct {
	pid, parent int
	name        string
	born        string // tells this process from a later one with the same id
	cgroup      string
}

// readProcess reads an entry of the process table. The result is zero for a process that has ended.
func readProcess(pid int) (p process) {
	stat, _, _ := smallfile.Read(fmt.Sprintf("/proc/%d/stat", pid))
	open, end := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')')
	fields := strings.Fields(string(stat[end+1:])) // the first is field 3 of proc_pid_stat(5)
	cgroups, _, _ := smallfile.Read(fmt.Sprintf("/proc/%d/cgroup", pid))
	_, cgroup, found := strings.Cut("\n"+string(cgroups), "\n0::")
	if open < 0 || len(fields) < 20 || fields[0] == "Z" || !found {
		return p
	}
	p = process{pid: pid, name: string(stat[open+1 : end]), born: fields[19], cgroup: strings.TrimSpace(cgroup)}
	p.parent, _ = strconv.Atoi(fields[1])
	return p
}

// strays are the processes of the units that have left their slice, so that the keeper would not kill them.
type strays struct {
	searched time.Time
	found    map[string]process // one for each unit
}

// search finds the main processes of the units that are outside the slice, and the children of those inside.
func (s *strays) search(ctx context.Context, bus *Bus, plan *Plan) {
	if time.Since(s.searched) < searchInterval {
		return
	}
	s.searched = time.Now()
	table := map[int]process{}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			table[pid] = readProcess(pid)
		}
	}
	main := map[int]string{}
	for _, m := range plan.Members {
		var pid uint32
		if m.is(".service") && m.Slice == plan.Slice {
			_ = bus.call(ctx, pathOf(m.Name), propertiesAPI+".Get", busName+".Service", "MainPID").Store(&pid)
			main[int(pid)] = m.Name
		}
	}
	s.add(table, main, plan.Slice)
}

// add records the strays in a process table. main has the unit of each main process.
func (s *strays) add(table map[int]process, main map[int]string, slice string) {
	for pid, p := range table {
		unit := main[pid]
		if below, inside := strings.CutPrefix(table[p.parent].cgroup, "/"+slice+"/"); inside {
			unit, _, _ = strings.Cut(below, "/")
		}
		// A process that systemd has just forked is in init.scope for a moment.
		outside := p.pid != 0 && !strings.HasPrefix(p.cgroup, "/"+slice+"/") && p.cgroup != "/init.scope"
		if _, known := s.found[unit]; unit != "" && outside && !known {
			if s.found == nil {
				s.found = map[string]process{}
			}
			s.found[unit] = p
		}
	}
}

// problems returns a sentence for each stray that still lives, also after the term.
func (s *strays) problems() (list []string) {
	maps.DeleteFunc(s.found, func(_ string, p process) bool { return readProcess(p.pid).born != p.born })
	for _, unit := range slices.Sorted(maps.Keys(s.found)) {
		p := s.found[unit]
		remedy := "start it without a login session and without a daemon"
		if strings.HasSuffix(p.cgroup, "/"+unit) { // it was started while the unit was not prepared
			remedy = "as root: systemctl restart " + Quote([]string{unit})
		}
		list = append(list, fmt.Sprintf("the process %d (%q) of %s has left for the cgroup %s, so it can run on two "+
			"machines; %s", p.pid, p.name, unit, p.cgroup, remedy))
	}
	return list
}
