package cache

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/internal/cache/fileio"
)

var errBrokenDisk = errors.New("the disk is broken")

// openOnFakeDisk is openCache with files in dir, on a volume that has plenty of room and only counts syncs. The hook
// for syncs is global, so the test must not run in parallel.
func openOnFakeDisk(t *testing.T, dir string, options ...func(*Config)) *instance {
	t.Helper()
	syncs := map[string]int{}
	onSync := map[string]func() error{}

	previous := fileio.Intercept
	t.Cleanup(func() { fileio.Intercept = previous })
	fileio.Intercept = func(f *os.File, _ func(*os.File) error) error {
		name := filepath.Base(f.Name())
		syncs[name]++

		hook := onSync[name]
		if hook == nil {
			return nil
		}
		delete(onSync, name)
		return hook()
	}

	onlyWarnings := func(cfg *Config) { cfg.Log = cfg.Log.Level(zerolog.WarnLevel) }
	i := openCache(t, keptIn(dir), withLogOfOneMiB, onlyWarnings, combined(options...))
	i.syncs = syncs
	i.onSync = onSync
	if i.disk != nil {
		i.disk.freeSpace = func(string) (int64, bool) { return 1 << 40, true }
	}
	return i
}

// savedMaster returns a master that is the only voter, and whose file has the entry first=1.
func savedMaster(t *testing.T, changes ...func(*Config)) *instance {
	t.Helper()
	r := openOnFakeDisk(t, t.TempDir(), changes...)
	r.SetVoters(alone())
	r.promote(1)
	r.write("1", asFinished, "first")
	r.disk.save(whileRunning)
	return r
}

func (i *instance) failNextSync(name string) { i.onSync[name] = func() error { return errBrokenDisk } }

func (i *instance) path(name string) string { return filepath.Join(i.cfg.Dir, name) }

func (i *instance) hasFile(name string) bool {
	_, err := os.Lstat(i.path(name))
	return err == nil
}

func (i *instance) fileSize(name string) int64 {
	i.t.Helper()
	info, err := os.Stat(i.path(name))
	i.must(err)
	return info.Size()
}

// blockFile puts a directory in the place of a file, so that not even root can write, remove or replace that file.
func (i *instance) blockFile(name string) {
	i.t.Helper()
	i.must(os.RemoveAll(i.path(name)))
	i.must(os.MkdirAll(filepath.Join(i.path(name), "content"), 0o700))
}

// readOnly closes a file, and returns a handle of it on which writes fail.
func (i *instance) readOnly(f *os.File) *os.File {
	i.t.Helper()
	i.must(f.Close())
	again, err := os.Open(f.Name())
	i.must(err)
	return again
}

// wantDiskEvents expects one EventDisk with each of the texts since the last call, and no others.
func (i *instance) wantDiskEvents(texts ...string) {
	i.t.Helper()
	var got []string
	for _, e := range i.events.queue {
		if e.Type == EventDisk {
			got = append(got, e.Detail)
		}
	}
	i.events.queue = nil

	if !slices.EqualFunc(got, texts, strings.Contains) {
		i.t.Errorf("events of the disk = %q, want %q", got, texts)
	}
}

func (i *instance) wantDiskFault(text string) {
	i.t.Helper()
	if got := i.Status().DiskFault; !textMatches(got, text) {
		i.t.Errorf("error of the disk = %q, want %q", got, text)
	}
}

// loadCopy returns the copy that a restart would load now, or nil if there is no file. Damage ends the test.
func (i *instance) loadCopy() *replica {
	i.t.Helper()
	loaded, err := (&disk{cache: i.Cache}).loadFile(i.path(copyFileName))
	i.must(err)
	return loaded
}

func (i *instance) wantCompleteFile() {
	i.t.Helper()
	if loaded := i.loadCopy(); loaded == nil || sumsOf(loaded) != i.sums() {
		i.t.Error("the file differs from the copy in memory")
	}
}

// writeOneFrame writes one frame, or begins a snapshot.
func (i *instance) writeOneFrame() {
	i.t.Helper()
	var err error
	i.withReplica(func(local *replica) { _, err = i.disk.writeNextFrame(local.log.Last()) })
	i.must(err)
}

func (i *instance) makeCompactionDue() { i.disk.snapshotBytes -= 2 * compactAfterBytes }

// writeSegments writes entries that each fill a segment of the log. The log in memory has room for three of them.
func (i *instance) writeSegments(count int) {
	i.t.Helper()
	for range count {
		i.write(strings.Repeat("v", oplog.SegmentSize), asFinished, fmt.Sprint("large", i.Pos().N))
	}
}

// replaceCopy replaces the copy in memory, as a snapshot from a master does.
func (i *instance) replaceCopy(with *replica) { i.withReplica(func(*replica) { i.setReplica(with) }) }

// The functions below make the parts of a cache file. Its log has the one term madeTerm.

// fileBase is the record at which the snapshot of a file from copyFileWith begins.
const fileBase = 10

var madeTerm = termSpan{Reign{Epoch: 1, Instance: InstanceID{1}}, 1}

func headerBytes(cluster string) []byte {
	tag := clusterTag(cluster)
	return append([]byte(diskMagic), tag[:]...)
}

func welcomeBytes() []byte {
	w := welcome{snapshotBase: fileBase, history: []termSpan{madeTerm}, caches: []cacheDeclaration{{name: DefaultName}}}
	return frame.New(frame.Welcome, w.marshal())
}

func recordOfPut(key, value string) oplog.Record {
	return oplog.Record{Op: oplog.OpPut, Key: []byte(key), Value: []byte(value)}
}

// snapshotEntryBytes returns the part of a snapshot for an entry that record n has written.
func snapshotEntryBytes(n uint64, rec oplog.Record) []byte {
	return rec.Append(binary.BigEndian.AppendUint64(nil, n))
}

func snapshotEndFrame(n uint64) []byte {
	return frame.New(frame.Snapped, binary.BigEndian.AppendUint64(nil, n))
}

func recordBatchFrom(first uint64, records ...oplog.Record) []byte {
	body := make([]byte, oplog.BatchHeaderSize)
	header := oplog.BatchHeader{Epoch: 1, First: first, Count: uint64(len(records))}
	header.Put(body)
	for _, rec := range records {
		body = rec.Append(body)
	}
	return body
}

// logFrameFrom returns a frame of the log, whose records are numbered from first on.
func logFrameFrom(first uint64, records ...oplog.Record) []byte {
	return frame.New(frame.Live, recordBatchFrom(first, records...))
}

// copyFileWith returns a file of the cluster "test" with an empty snapshot, followed by the frames.
func copyFileWith(frames ...[]byte) []byte {
	return slices.Concat(headerBytes("test"), welcomeBytes(), snapshotEndFrame(fileBase), slices.Concat(frames...))
}

// withFlippedBit returns the bytes with a flipped bit at their end.
func withFlippedBit(b []byte) []byte { return flipBit(b, len(b)-1) }

// dirWithCopyFile returns a new directory whose cache.copy has the given content.
func dirWithCopyFile(t *testing.T, content []byte) string {
	t.Helper()
	dir := t.TempDir()
	write(t, filepath.Join(dir, copyFileName), content)
	return dir
}

// openMadeCopy opens a new file with the given content.
func openMadeCopy(t *testing.T, content []byte, flag int) *os.File {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(dirWithCopyFile(t, content), copyFileName), flag, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return file
}

// filesIn returns the modification time and the content of each file in dir. It omits empty files, such as the lock.
func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	list, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for _, e := range list {
		info, err := e.Info()
		if err != nil {
			t.Fatal(err)
		}
		if info.Size() > 0 {
			all[e.Name()] = fmt.Sprint(info.ModTime(), string(read(t, filepath.Join(dir, e.Name()))))
		}
	}
	return all
}

// readableEntries returns the entries that readCopy finds in a file.
func readableEntries(t *testing.T, file []byte) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := readCopy(bytes.NewReader(file), func(cache string, e *Entry) error {
		all[cache+"/"+e.Key] = string(e.Value)
		return nil
	})
	if err != nil && len(all) > 0 {
		t.Errorf("%d entries can be read, and the error is %v", len(all), err)
	}
	return all
}

// dirAfterCrash returns a new directory with the files that dir has now, as a crash would leave them.
func dirAfterCrash(t *testing.T, dir string) string {
	t.Helper()
	to := t.TempDir()
	// The order matters, as the files may be growing.
	for _, name := range []string{reliedFileName, committedFileName, intactFileName, copyFileName} {
		if b, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
			write(t, filepath.Join(to, name), b)
		}
	}
	return to
}

// twoWrites leaves a copy with two writes in a new directory, and returns the size of cache.copy between them.
func twoWrites(t *testing.T, durable, graceful bool) (dir string, between int) {
	dir = t.TempDir()
	a := openCache(t, keptBy(dir, durable))
	a.SetVoters(alone())
	a.promote(1)
	a.writeRecord()
	a.disk.save(whileRunning)
	between = int(a.disk.copyFileSize)
	a.writeRecord()
	a.disk.save(graceful)
	dir = dirAfterCrash(t, dir)
	if err := os.Truncate(filepath.Join(dir, copyFileName), a.disk.copyFileSize); err != nil { // without the zeros
		t.Fatal(err)
	}
	return dir, between
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// flipBit returns a copy of b in which one bit of a byte is inverted.
func flipBit(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 4
	return b
}

func write(t *testing.T, name string, b []byte) {
	t.Helper()
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// brokenDir returns a directory that cannot be created, not even by root, and a function that repairs it.
func brokenDir(t *testing.T) (dir string, repair func()) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "volume")
	target := filepath.Join(t.TempDir(), "not there")
	if err := os.Symlink(target, dir); err != nil {
		t.Fatal(err)
	}
	return dir, func() {
		if err := os.Mkdir(target, 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

func restoreBackup(file []byte, cfg Config) error {
	b, err := NewBackupReader(bytes.NewReader(file))
	if err != nil {
		return err
	}
	return b.Restore(cfg, 77)
}

var errPeerDown = errors.New("the peer is down")

// answerDialsWith replaces the network. Each connection receives what answer returns, and fails if that is nil.
func (i *instance) answerDialsWith(answer func() []byte) {
	i.dialer = port.NewDialer(func(context.Context, netip.AddrPort) (net.Conn, error) {
		b := answer()
		if b == nil {
			return nil, errPeerDown
		}

		return newScriptedConn(peerSends(b)), nil
	})
}

// answerDials makes the connections receive these answers in turn. The last one is repeated.
func (i *instance) answerDials(answers ...[]byte) {
	i.answerDialsWith(func() []byte {
		answer := answers[0]
		if len(answers) > 1 {
			answers = answers[1:]
		}
		return answer
	})
}

// comparingRig returns a master without a file, and with the entry k=v.
func comparingRig(t *testing.T) *instance {
	t.Helper()
	a := openCache(t, withLogOfOneMiB)
	a.promote(1)
	a.write("v", asFinished, "k")
	return a
}

// partsOfBackup returns the header, the welcome, the one frame of entries, and the last frame of a backup.
func partsOfBackup(h BackupHeader, entries []byte) [][]byte {
	head, _ := binary.Append([]byte(backupMagic), binary.BigEndian, h)
	names := welcomeBytes()
	sum := sha256.Sum256(slices.Concat(head, names[frame.HeaderSize:], entries))
	return [][]byte{head, names, frame.New(frame.Snapshot, entries), frame.New(frame.Snapped, sum[:])}
}

// readCopy reads a cache file from Config.Dir and passes every entry to the callback, oldest first. It also
// recovers what it can from damaged files, such as those that [Internal.SetAside] lists.
// If reading fails, it passes on the entries up to there, and then returns that error. It also ends with an error if
// damage has cost the latest version of entries that were in flight. That error names them.
func readCopy(file io.Reader, each func(cache string, e *Entry) error) error {
	f, readErr := salvageFile(file, nil)
	for _, h := range f.entries() {
		e := Entry{Key: h.entry.key(), Value: h.entry.value(), N: h.number, InFlight: h.entry.inFlight}
		if err := each(h.table.spec.Name, &e); err != nil {
			return err
		}
	}
	return cmp.Or(readErr, f.skippedPatchesError(0))
}
