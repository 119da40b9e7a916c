package cachetest

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/interlok-ha/interlok-ha/cache"
)

// If [LabConfig].Disks is set, each host has a directory in it as its disk. When a process is killed, the
// disk has to keep the state of that moment. So freeze links the files and notes their sizes, and the
// function that it returns undoes what the ending process has still written.

// kept is a file as it was when freeze was called.
type kept struct {
	name string
	size int64
}

func (l *Lab) disk(host string) string {
	if l.cfg.Disks == "" {
		return ""
	}
	dir := filepath.Join(l.cfg.Disks, host)
	l.must(os.MkdirAll(dir, 0o700))
	return dir
}

func (l *Lab) must(err error) {
	if err != nil {
		l.Fail("disk: %v", err)
	}
}

func (l *Lab) files(dir string) []string {
	list, err := filepath.Glob(filepath.Join(dir, "cache.[cn]*"))
	l.must(err)
	return list
}

// freeze notes the files on a disk, and returns the function that restores them.
func (l *Lab) freeze(host string) (thaw func()) {
	dir := l.disk(host)
	if dir == "" {
		return func() {}
	}
	var all []kept
	for _, name := range l.files(dir) {
		info, err := os.Stat(name)
		l.must(err)
		l.must(os.Link(name, name+".kept"))
		all = append(all, kept{name, info.Size()})
	}
	return func() {
		for _, name := range l.files(dir) {
			if filepath.Ext(name) != ".kept" {
				l.must(os.Remove(name))
			}
		}
		for _, k := range all {
			l.must(os.Truncate(k.name+".kept", k.size))
			l.must(os.Rename(k.name+".kept", k.name))
		}
	}
}

// wear damages a disk at random. It tears off the end of a file, appends zeros, changes a byte, deletes the
// files, or replaces them by older ones. It returns what it has done.
func (l *Lab) wear(host string, rng *rand.Rand) (what string) {
	dir := l.disk(host)
	files := l.files(dir)
	if len(files) == 0 {
		return ""
	}
	name := files[rng.IntN(len(files))]
	info, err := os.Stat(name)
	l.must(err)
	size := info.Size()
	what = "whole"
	switch rng.IntN(9) {
	case 0, 1:
		what = "torn"
		l.must(os.Truncate(name, size-rng.Int64N(min(size, 4096))))
	case 2:
		what = "zeros"
		l.must(os.Truncate(name, size+1+rng.Int64N(4096)))
	case 6:
		what = "torn, and zeros"
		l.must(os.Truncate(name, size-rng.Int64N(min(size, 4096))))
		l.must(os.Truncate(name, size+rng.Int64N(4096)))
	case 3:
		what = "damaged"
		b, err := os.ReadFile(name)
		l.must(err)
		b[rng.IntN(len(b))] ^= 1 << rng.IntN(8)
		l.must(os.WriteFile(name, b, 0o600))
	case 4:
		what = "gone"
		for _, name := range files {
			l.must(os.Remove(name))
		}
	case 5:
		if old := l.backups[host]; old != nil {
			what = "of an earlier day"
			for _, name := range files {
				l.must(os.Remove(name))
			}
			for name, b := range old {
				l.must(os.WriteFile(name, b, 0o600))
			}
		}
	}
	if what != "whole" {
		delete(l.durable, host)
	}
	l.logf("the disk of %s is %s", host, what)
	l.count("disks " + what)
	return what
}

// noNetwork is the network of a host that has no address yet.
type noNetwork struct{ cache.Network }

func (noNetwork) Listen(netip.AddrPort) (net.Listener, net.PacketConn, error) {
	return nil, nil, syscall.EADDRNOTAVAIL
}

// startInVain starts a cache before its host has an address. The start has to fail without any change on the
// disk.
func (l *Lab) startInVain(cfg cache.Config) {
	sizes := func() (all []int64) {
		for _, name := range l.files(cfg.Dir) {
			info, err := os.Stat(name)
			l.must(err)
			all = append(all, info.Size(), info.ModTime().UnixNano())
		}
		return all
	}
	before := sizes()
	cfg.Network, cfg.OnEvent, cfg.Unkept = noNetwork{}, nil, l.rng.IntN(2) == 0
	if _, err := cache.Open(cfg); err == nil {
		l.Fail("%s has no address, and started", cfg.Name)
	}
	if after := sizes(); !slices.Equal(before, after) {
		l.Fail("%s did not start, and its files have changed: sizes and times are %v, and were %v", cfg.Name, after, before)
	}
	l.count("starts in vain")
}

// backUp copies the files on a disk.
func (l *Lab) backUp(host string) {
	all := map[string][]byte{}
	for _, name := range l.files(l.disk(host)) {
		b, err := os.ReadFile(name)
		l.must(err)
		all[name] = b
	}
	l.backups[host] = all
}

// Stop stops a process in the regular way, as an operator does.
func (l *Lab) Stop(i *Instance) {
	if i.term != nil {
		i.Cache.Seal()
	}
	l.Check()
	l.mu.Lock()
	i.dead, i.open, i.died = true, false, l.now()
	l.mu.Unlock()
	l.saved[i.Name] = l.promisedTo(i).Epoch
	l.logf("stop %s at %v", i.Name, i.at)
	i.end()
	l.Fabric.Kill(i.Name)
	l.stopped[i.Name] = i.at
}

// unread reports whether an instance still has the file that it could not read. If it has not, unread checks
// that the file was set aside unchanged.
func (l *Lab) unread(i *Instance) bool {
	if i.unread == nil {
		return false
	}
	list, err := filepath.Glob(filepath.Join(l.disk(i.Name), "cache.[ac]*"))
	l.must(err)
	for _, name := range slices.Backward(list) { // after a kill the file can have both names
		info, err := os.Stat(name)
		l.must(err)
		if os.SameFile(info, i.unread) && info.Size() == i.unread.Size() {
			return filepath.Base(name) == "cache.copy"
		}
	}
	l.Fail("%s could not read its file, and has not set it aside", i.Name)
	return false
}

// Blackout stops or kills all instances, and then starts them again in any order.
func (l *Lab) Blackout(rng *rand.Rand) {
	clean := rng.IntN(2) == 0
	alive := l.Alive()
	l.logf("all stop, clean %v", clean)
	l.count("full stops")
	for _, i := range alive {
		if i.stalled {
			l.Wake(i)
		}
	}
	worn := map[string]string{}
	for _, i := range alive {
		if clean {
			l.Stop(i)
			continue
		}
		l.Kill(i, false)
		unread := l.unread(i)
		if worn[i.Name] = l.wear(i.Name, rng); unread {
			worn[i.Name] += ", and could not be read before"
		}
	}
	rng.Shuffle(len(alive), func(a, b int) { alive[a], alive[b] = alive[b], alive[a] })
	for _, old := range alive {
		i := l.Start(old.Name)
		l.Check()
		if want, ok := l.stopped[old.Name]; ok && i.at != want {
			l.Fail("%s was stopped at %v, and starts at %v", i.Name, want, i.at)
		}
		if worn[old.Name] == "zeros" && i.saw(cache.EventDisk) {
			l.Fail("%s does not read a file that ends in zeros", i.Name)
		}
	}
	clear(l.stopped)
	for _, i := range slices.Backward(alive) {
		if rng.IntN(3) == 0 {
			l.backUp(i.Name)
		}
	}
}
