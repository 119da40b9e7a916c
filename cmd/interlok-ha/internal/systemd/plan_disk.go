package systemd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// This file finds the mounts of a disk that its unit does not know of. A file system stays in use until its last
// mount is gone, and a bind mount or a container can outlast the unit.

// These patterns select the mount tables that are searched.
const (
	ownTable  = "/proc/self/mountinfo"
	allTables = "/proc/[0-9]*/mountinfo"
)

// disks returns the members that mount a block device.
func (p *Plan) disks() []Member {
	return slices.DeleteFunc(p.Mounts(), func(m Member) bool { return !m.Mount.Exclusive() })
}

// MountedDisks returns a refusal for each disk that is mounted although it is not prepared yet. Nothing would keep
// the first master from mounting it too.
func (b *Bus) MountedDisks(ctx context.Context, p *Plan) (list []Finding) {
	for _, m := range p.disks() {
		if m.isPreparedFor(p.Slice) {
			continue
		}
		if where := findMount(allTables, b.deviceNames(ctx, m.Mount.What)); where != "" {
			list = append(list, Finding{
				Text:    fmt.Sprintf("%s is mounted %s, and the first master would mount it too", m.Mount.What, where),
				Remedy:  "stop the service and unmount the disk first",
				Refusal: true,
			})
		}
	}
	return list
}

// checkUnmounted returns an error if a disk of the plan is mounted. tables is a pattern for the mountinfo files to
// search.
func (b *Bus) checkUnmounted(ctx context.Context, p *Plan, tables string) error {
	for _, m := range p.disks() {
		if where := findMount(tables, b.deviceNames(ctx, m.Mount.What)); where != "" {
			return fmt.Errorf("%s is still mounted %s: unmount it there, or end that process", m.Mount.What, where)
		}
	}
	return nil
}

// CheckWitness is for an instance that starts as a witness, and may have been able to become master before. It returns
// an error if one of the listed disks is still mounted from that time. The other instances assume that a witness has no
// disk mounted, so they would mount the disk without fencing this machine.
func CheckWitness(ctx context.Context, listed []string) error {
	mounts := slices.DeleteFunc(slices.Clone(listed), func(name string) bool { return !hasType(name, ".mount") })
	if len(mounts) == 0 {
		return nil
	}

	d, err := Open(ctx, mounts, nil, nil)
	if err == nil { // a witness need have neither the units nor systemd
		defer d.Close()
		if own := filepath.Base(readProcess(os.Getpid()).cgroup); d.plan.Slice == SliceOf(own) {
			return d.bus.checkUnmounted(ctx, d.plan, allTables)
		}
	}
	return nil
}

// deviceNames returns what a mount table may call a device: its paths, and its number.
func (b *Bus) deviceNames(ctx context.Context, what string) []string {
	node, isDevice := strings.CutPrefix(what, "/dev/")
	if !isDevice {
		return []string{what}
	}

	// The instance has no disks in its /dev, so systemd resolves links such as /dev/disk/by-label/data.
	var folder string
	_ = b.call(ctx, pathOf(deviceUnit(what)), propertiesAPI+".Get", busName+".Device", "SysFSPath").Store(&folder)
	if folder != "" {
		node = filepath.Base(folder)
	}

	number, _, _ := smallfile.Read("/sys/class/block/" + node + "/dev")
	return []string{what, "/dev/" + node, strings.TrimSpace(string(number))}
}

// deviceUnit returns the name of a device's unit, as `systemd-escape --path` forms it.
func deviceUnit(path string) string {
	var name strings.Builder
	for _, c := range []byte(strings.TrimPrefix(path, "/")) {
		switch {
		case c == '/':
			name.WriteByte('-')
		case isLetter(c), isDigit(c), c == ':', c == '_', c == '.':
			name.WriteByte(c)
		default:
			fmt.Fprintf(&name, `\x%02x`, c)
		}
	}
	return name.String() + ".device"
}

// findMount returns where one of the tables has mounted a device with one of the given names, or "". The format of a
// table is in proc_pid_mountinfo(5).
func findMount(tables string, names []string) string {
	files, _ := filepath.Glob(tables) // fails only for a wrong pattern
	for _, file := range files {
		table, _ := os.ReadFile(file) // fails for a process that has ended
		for line := range strings.Lines(string(table)) {
			fields := strings.Fields(line)

			// Field 3 of a line is the device's number, field 5 the mount point, and the last but one the source.
			if len(fields) < 10 {
				continue
			}

			number := fields[2]
			source := fields[len(fields)-2]
			if !slices.Contains(names, number) && !slices.Contains(names, source) {
				continue
			}

			mountPoint := fields[4]
			if pid := filepath.Base(filepath.Dir(file)); pid != "1" && pid != "self" {
				return "at " + mountPoint + " for the process " + pid
			}
			return "at " + mountPoint
		}
	}
	return ""
}

// fstabTags turns the tags in the first field of /etc/fstab into the paths that a unit has for them.
var fstabTags = strings.NewReplacer(`"`, "", "PARTUUID=", "/dev/disk/by-partuuid/", "UUID=", "/dev/disk/by-uuid/",
	"PARTLABEL=", "/dev/disk/by-partlabel/", "LABEL=", "/dev/disk/by-label/", `\040`, " ")

// mountedByAll reports whether `mount -a` would mount m, given the text of /etc/fstab. That command ignores units,
// so a line counts also if a unit file has taken its place.
func (m Mount) mountedByAll(fstab string) bool {
	for line := range strings.Lines(fstab) {
		fields := append(strings.Fields(line), "", "", "", "")
		device := fields[0]
		mountPoint := fields[1]
		options := strings.Split(fields[3], ",")
		if mountPoint == "" || strings.HasPrefix(device, "#") || slices.Contains(options, "noauto") {
			continue
		}

		sameFolder := filepath.Clean(fstabTags.Replace(mountPoint)) == m.Where
		sameDisk := m.Exclusive() && fstabTags.Replace(device) == m.What
		if sameFolder || sameDisk {
			return true
		}
	}
	return false
}
