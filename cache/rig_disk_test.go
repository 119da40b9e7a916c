package cache

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache/internal/fileio"
	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/port"
)

var errRigDisk = errors.New("the disk is broken")

// diskRig is a cache that is not run, so that its test decides when the disk is written. The syncs of its files are
// only counted. Their hook is global, so a test with a diskRig must not run in parallel.
type diskRig struct {
	*instance
	logged bytes.Buffer
	syncs  map[string]int          // number of syncs by the name of the file
	onSync map[string]func() error // runs in place of the next sync of a file
}

// openDiskRig opens a cache in dir, on a volume with plenty of room.
func openDiskRig(t *testing.T, dir string, changes ...func(*Config)) *diskRig {
	t.Helper()
	r := &diskRig{syncs: map[string]int{}, onSync: map[string]func() error{}}

	previous := fileio.Intercept
	fileio.Intercept = r.sync
	t.Cleanup(func() { fileio.Intercept = previous })

	r.instance = opened(t, func(cfg *Config) {
		cfg.Dir = dir
		cfg.MaxBytes = lowestMaxBytes
		cfg.RingBytes = 1 << 20
		cfg.Log = zerolog.New(&r.logged).Level(zerolog.WarnLevel)
		cfg.OnEvent = func(Event) {} // The events stay in their queue.
		for _, change := range changes {
			change(cfg)
		}
	})
	if r.disk != nil {
		r.disk.freeSpace = func(string) (int64, bool) { return 1 << 40, true }
	}
	return r
}

// savedDiskRig returns a master that is the only voter, and whose file has the entry first=1.
func savedDiskRig(t *testing.T, changes ...func(*Config)) *diskRig {
	t.Helper()
	r := openDiskRig(t, t.TempDir(), changes...)
	r.SetVoters(alone())
	r.promote(1)
	r.write("1", false, "first")
	r.disk.save(false)
	return r
}

func (r *diskRig) sync(f *os.File, _ func(*os.File) error) error {
	name := filepath.Base(f.Name())
	r.syncs[name]++

	hook := r.onSync[name]
	if hook == nil {
		return nil
	}
	delete(r.onSync, name)
	return hook()
}

func (r *diskRig) failNextSync(name string) { r.onSync[name] = func() error { return errRigDisk } }

func (r *diskRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *diskRig) path(name string) string { return filepath.Join(r.cfg.Dir, name) }

func (r *diskRig) hasFile(name string) bool {
	_, err := os.Lstat(r.path(name))
	return err == nil
}

func (r *diskRig) fileSize(name string) int64 {
	r.t.Helper()
	info, err := os.Stat(r.path(name))
	r.check(err)
	return info.Size()
}

// block puts a directory in the place of a file, so that not even root can write, remove or replace that file.
func (r *diskRig) block(name string) {
	r.t.Helper()
	r.check(os.RemoveAll(r.path(name)))
	r.check(os.MkdirAll(filepath.Join(r.path(name), "content"), 0o700))
}

// readOnly closes a file, and returns a handle of it on which writes fail.
func (r *diskRig) readOnly(f *os.File) *os.File {
	r.t.Helper()
	r.check(f.Close())
	again, err := os.Open(f.Name())
	r.check(err)
	return again
}

// wantDiskEvents expects one EventDisk with each of the texts since the last call, and no others.
func (r *diskRig) wantDiskEvents(texts ...string) {
	r.t.Helper()
	var got []string
	for _, e := range r.Cache.events.queue {
		if e.Type == EventDisk {
			got = append(got, e.Detail)
		}
	}
	r.Cache.events.queue = nil

	if !slices.EqualFunc(got, texts, strings.Contains) {
		r.t.Errorf("events of the disk = %q, want %q", got, texts)
	}
}

func (r *diskRig) wantDiskFault(text string) {
	r.t.Helper()
	if got := r.Status().DiskFault; !rigTextMatches(got, text) {
		r.t.Errorf("error of the disk = %q, want %q", got, text)
	}
}

// loadCopy returns the copy that a restart would load now, or nil if there is no file. Damage ends the test.
func (r *diskRig) loadCopy() *replica {
	r.t.Helper()
	loaded, err := (&disk{cache: r.Cache}).loadFile(r.path(copyFileName))
	r.check(err)
	return loaded
}

func (r *diskRig) wantCompleteFile() {
	r.t.Helper()
	if loaded := r.loadCopy(); loaded == nil || sumsOf(loaded) != r.sums() {
		r.t.Error("the file differs from the copy in memory")
	}
}

// step writes one frame, or begins a snapshot.
func (r *diskRig) step() {
	r.t.Helper()
	var err error
	r.mu1(func(local *replica) { _, err = r.disk.writeNextFrame(local.log.Last()) })
	r.check(err)
}

func (r *diskRig) makeCompactionDue() { r.disk.snapshotBytes -= 2 * compactAfterBytes }

// writeSegments writes entries that each fill a segment of the log. The log in memory has room for three of them.
func (r *diskRig) writeSegments(count int) {
	r.t.Helper()
	for range count {
		r.write(strings.Repeat("v", oplog.SegmentSize), false, fmt.Sprint("large", r.Pos().N))
	}
}

// replaceCopy replaces the copy in memory, as a snapshot from a master does.
func (r *diskRig) replaceCopy(with *replica) { r.mu1(func(*replica) { r.setReplica(with) }) }

// rigTextMatches reports whether got contains want. An empty want matches only an empty text.
func rigTextMatches(got, want string) bool {
	if want == "" {
		return got == ""
	}
	return strings.Contains(got, want)
}

// wantRigError expects an error that contains the text, or no error if the text is empty.
func wantRigError(t *testing.T, err error, text string) {
	t.Helper()
	got := ""
	if err != nil {
		got = err.Error()
	}
	if !rigTextMatches(got, text) {
		t.Errorf("error = %v, want %q", err, text)
	}
}

// rigConn is a connection to a peer whose answer is fixed. It keeps what was sent.
type rigConn struct {
	net.Conn
	answer bytes.Reader
	sent   bytes.Buffer
}

func (c *rigConn) Read(b []byte) (int, error) { return c.answer.Read(b) }

func (c *rigConn) Write(b []byte) (int, error) { return c.sent.Write(b) }

func (c *rigConn) Close() error { return nil }

func (c *rigConn) SetDeadline(time.Time) error { return nil }

func (c *rigConn) SetWriteDeadline(time.Time) error { return nil }

// The functions below make the parts of a cache file. Its log has the one term madeTerm.

// madeBase is the record at which the snapshot of a made file begins.
const madeBase = 10

var madeTerm = termSpan{Reign{Epoch: 1, Instance: InstanceID{1}}, 1}

func madeHead(cluster string) []byte {
	tag := clusterTag(cluster)
	return append([]byte(diskMagic), tag[:]...)
}

func madeWelcome() []byte {
	w := welcome{snapshotBase: madeBase, history: []termSpan{madeTerm}, caches: []cacheDeclaration{{name: DefaultName}}}
	return frame.New(frame.Welcome, w.marshal())
}

func madePut(key, value string) oplog.Record {
	return oplog.Record{Op: oplog.OpPut, Key: []byte(key), Value: []byte(value)}
}

// madeEntry returns the part of a snapshot for an entry that record n has written.
func madeEntry(n uint64, rec oplog.Record) []byte {
	return rec.Append(binary.BigEndian.AppendUint64(nil, n))
}

func madeSnapshotEnd(n uint64) []byte {
	return frame.New(frame.Snapped, binary.BigEndian.AppendUint64(nil, n))
}

func madeBatch(first uint64, records ...oplog.Record) []byte {
	body := make([]byte, oplog.BatchHeaderSize)
	header := oplog.BatchHeader{Epoch: 1, First: first, Count: uint64(len(records))}
	header.Put(body)
	for _, rec := range records {
		body = rec.Append(body)
	}
	return body
}

func madeLog(first uint64, records ...oplog.Record) []byte {
	return frame.New(frame.Live, madeBatch(first, records...))
}

// madeCopy returns a file of the cluster "test" with an empty snapshot, followed by the frames.
func madeCopy(frames ...[]byte) []byte {
	return slices.Concat(madeHead("test"), madeWelcome(), madeSnapshotEnd(madeBase), slices.Concat(frames...))
}

// madeDamage returns the bytes with a flipped bit at their end.
func madeDamage(b []byte) []byte { return flip(b, len(b)-1) }

// madeDir returns a new directory whose cache.copy has the given content.
func madeDir(t *testing.T, content []byte) string {
	t.Helper()
	dir := t.TempDir()
	write(t, filepath.Join(dir, copyFileName), content)
	return dir
}

// openMadeCopy opens a new file with the given content.
func openMadeCopy(t *testing.T, content []byte, flag int) *os.File {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(madeDir(t, content), copyFileName), flag, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return file
}

// directory is what the files of a directory have, and when they were written. The lock
// has nothing.
func directory(t *testing.T, dir string) map[string]string {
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

// readable are the entries that can be read of a file.
func readable(t *testing.T, file []byte) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := ReadCopy(bytes.NewReader(file), func(cache string, e *Entry) error {
		all[cache+"/"+e.Key] = string(e.Value)
		return nil
	})
	if err != nil && len(all) > 0 {
		t.Errorf("%d entries can be read, and the error is %v", len(all), err)
	}
	return all
}

// crashed returns a new directory with the files that dir has now, as a crash would leave them.
func crashed(t *testing.T, dir string) string {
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
	a := opened(t, keptBy(dir, durable))
	a.SetVoters(alone())
	a.promote(1)
	a.written()
	a.disk.save(false)
	between = int(a.disk.copyFileSize)
	a.written()
	a.disk.save(graceful)
	dir = crashed(t, dir)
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

func flip(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 4
	return b
}

// notRun is a cache that only its test has save.
func notRun(t *testing.T, dir string) *instance {
	t.Helper()
	c, err := Open(Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"), Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &instance{Cache: c, t: t}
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

var errRigPeer = errors.New("the peer is down")

// dialRigPeer replaces the network. Each connection receives what answer returns, and fails if that is nil.
func (r *diskRig) dialRigPeer(answer func() []byte) {
	r.dialer = port.NewDialer(func(context.Context, netip.AddrPort) (net.Conn, error) {
		b := answer()
		if b == nil {
			return nil, errRigPeer
		}

		conn := &rigConn{}
		conn.answer.Reset(b)
		return conn, nil
	})
}

// answerDials makes the connections receive these answers in turn. The last one is repeated.
func (r *diskRig) answerDials(answers ...[]byte) {
	r.dialRigPeer(func() []byte {
		answer := answers[0]
		if len(answers) > 1 {
			answers = answers[1:]
		}
		return answer
	})
}

// comparingRig returns a master without a file, and with the entry k=v.
func comparingRig(t *testing.T) *diskRig {
	t.Helper()
	a := openDiskRig(t, "")
	a.promote(1)
	a.write("v", false, "k")
	return a
}

// madeBackup returns the header, the welcome, the one frame of entries, and the last frame of a backup.
func madeBackup(h BackupHeader, entries []byte) [][]byte {
	head, _ := binary.Append([]byte(backupMagic), binary.BigEndian, h)
	names := madeWelcome()
	sum := sha256.Sum256(slices.Concat(head, names[frame.HeaderSize:], entries))
	return [][]byte{head, names, frame.New(frame.Snapshot, entries), frame.New(frame.Snapped, sum[:])}
}
