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

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// searchInterval is the time between two searches for processes that have left the slice. Each search reads the whole
// process table.
const searchInterval = 5 * time.Second

// process is an entry of the process table.
type process struct {
	pid, parent   int
	name          string
	startTime     string // startTime distinguishes this process from a later one with the same id.
	cgroup        string
	containerCall string // containerCall is the command by which the process requests containers from a daemon, or "".
	byHand        bool   // byHand is true if only a PID file shows that the process belongs to a unit.
}

// readProcess reads an entry of the process table. The result is zero for a process that has ended.
func readProcess(pid int) (p process) {
	stat, _, _ := smallfile.Read(fmt.Sprintf("/proc/%d/stat", pid))
	open := bytes.IndexByte(stat, '(')
	end := bytes.LastIndexByte(stat, ')')
	fields := strings.Fields(string(stat[end+1:])) // the first is field 3 of proc_pid_stat(5)
	if open < 0 || len(fields) < 20 || fields[0] == "Z" {
		return p
	}

	cgroups, _, _ := smallfile.Read(fmt.Sprintf("/proc/%d/cgroup", pid))
	_, cgroup, found := strings.Cut("\n"+string(cgroups), "\n0::")
	if !found {
		return p
	}

	p = process{pid: pid, name: string(stat[open+1 : end]), startTime: fields[19], cgroup: strings.TrimSpace(cgroup)}
	p.parent, _ = strconv.Atoi(fields[1])
	return p
}

// strays are the processes of the units that have left their slice, so that the keeper would not kill them.
type strays struct {
	searched time.Time
	found    map[string]process // one for each unit
}

// search records the processes of the units that would survive a kill of the slice: main processes outside the slice,
// and processes outside it whose parent is inside. It also records calls of programs such as docker, whose containers
// run outside the slice.
func (s *strays) search(ctx context.Context, bus *Bus, plan *Plan) {
	if time.Since(s.searched) < searchInterval {
		return
	}
	s.searched = time.Now()

	table := map[int]process{}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			p := readProcess(pid)
			if strings.HasPrefix(p.cgroup, "/"+plan.Slice+"/") {
				p.containerCall = containerCall(p)
			}
			table[pid] = p
		}
	}

	main := map[int]string{}
	for _, m := range plan.Members {
		if m.is(".service") && m.Slice == plan.Slice {
			main[int(serviceProperty[uint32](ctx, bus, m.Name, "MainPID"))] = m.Name
		}
	}

	s.recordAll(table, main, plan.Slice)
	s.searchPIDFiles(plan)
}

// containerCall returns the command by which a process requests containers from a daemon, or "".
func containerCall(p process) string {
	if !slices.Contains([]string{"docker", "docker-compose", "nerdctl"}, p.name) {
		return ""
	}
	line, _, _ := smallfile.Read(fmt.Sprintf("/proc/%d/cmdline", p.pid))
	_, args, _ := strings.Cut(string(line), "\x00") // The first word may be an interpreter.
	return containerClient().find(p.name + " " + strings.ReplaceAll(args, "\x00", " "))
}

// searchPIDFiles finds daemons that were started without systemd, as by `pg_ctl start`. Only files in /run count,
// because another machine may have written one elsewhere.
func (s *strays) searchPIDFiles(plan *Plan) {
	for _, m := range plan.Members {
		if !strings.HasPrefix(m.PIDFile, "/run/") || !m.isPreparedFor(plan.Slice) {
			continue
		}
		if p := writerOf(m.PIDFile); p.isOutside(plan.Slice) {
			p.byHand = true
			s.record(m.Name, p)
		}
	}
}

// writerOf returns the process that a PID file names. The result is zero if the file was left by a killed process,
// even if a later one has its id.
func writerOf(file string) process {
	text, info, err := smallfile.Read(file)
	var pid int
	if _, wrong := fmt.Sscan(string(text), &pid); err != nil || wrong != nil {
		return process{}
	}

	p := readProcess(pid)
	ticks, _ := strconv.ParseInt(p.startTime, 10, 64)
	const tick = 10 * time.Millisecond // USER_HZ is 100

	// A process that is younger than the file cannot have written it. One second of tolerance is allowed.
	if age := boottime.Now() - time.Duration(ticks)*tick; age+time.Second < time.Since(info.ModTime()) {
		return process{}
	}
	return p
}

// isOutside reports whether p lives outside the slice. A process that systemd has just forked is in init.scope for
// a moment.
func (p process) isOutside(slice string) bool {
	return p.pid != 0 && !strings.HasPrefix(p.cgroup, "/"+slice+"/") && p.cgroup != "/init.scope"
}

// record keeps p as the escaped process of a unit, unless one is known already.
func (s *strays) record(unit string, p process) {
	if s.found == nil {
		s.found = map[string]process{}
	}
	if _, known := s.found[unit]; !known {
		s.found[unit] = p
	}
}

// recordAll records the processes in a table that have left the slice, or request containers. main has the unit of each
// main process.
func (s *strays) recordAll(table map[int]process, main map[int]string, slice string) {
	for pid, p := range table {
		unit := main[pid]
		if below, inside := strings.CutPrefix(table[p.parent].cgroup, "/"+slice+"/"); inside {
			unit, _, _ = strings.Cut(below, "/")
		}

		if p.containerCall != "" {
			unit, _, _ = strings.Cut(strings.TrimPrefix(p.cgroup, "/"+slice+"/"), "/")
			s.record(unit, p)
		} else if unit != "" && p.isOutside(slice) {
			s.record(unit, p)
		}
	}
}

// problems returns a sentence for each escaped process that still lives, also after the term.
func (s *strays) problems() (list []string) {
	maps.DeleteFunc(s.found, func(_ string, p process) bool { return readProcess(p.pid).startTime != p.startTime })
	for _, unit := range slices.Sorted(maps.Keys(s.found)) {
		list = append(list, s.found[unit].problem(unit))
	}
	return list
}

// problem returns the sentence, with a remedy, that reports p as an escaped process of the unit.
func (p process) problem(unit string) string {
	remedy := "start it without a login session and without a daemon"
	switch {
	case p.containerCall != "":
		return fmt.Sprintf("%s calls `%s`, whose containers lie outside its cgroup, so they can run on two "+
			"machines; %s", unit, p.containerCall, useCgroup)
	case strings.HasSuffix(p.cgroup, "/"+unit): // it was started while the unit was not prepared
		remedy = "as root: " + shell.Plain(shell.Systemctl("restart", unit))
	case p.byHand:
		return fmt.Sprintf("the process %d (%q) in the PID file of %s was not started by that unit, so it can run on "+
			"two machines; end it", p.pid, p.name, unit)
	}
	return fmt.Sprintf("the process %d (%q) of %s has left for the cgroup %s, so it can run on two machines; %s",
		p.pid, p.name, unit, p.cgroup, remedy)
}
