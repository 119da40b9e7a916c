package cache

import (
	"bytes"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// CompareDir reports whether the file in a directory has writes that a cache's log lacks, and whether those belong to a
// term that the log has.
func TestCompareDir(t *testing.T) {
	master := openCache(t, keptIn(t.TempDir()))
	backup := func() string {
		master.disk.save(atStop)
		return dirWithFileOf(t, master.cfg.Dir)
	}

	// The master's file is copied at four points of its history.
	master.promote(1)
	master.put("k", "in the snapshot")
	early := backup()
	master.put("k", "in the log")
	late := backup()
	master.promote(2)
	idle := backup()
	if err := master.named().Remove(t.Context(), "k"); err != nil {
		t.Fatal(err)
	}
	removed := backup()

	// Other instances start from these files, or from nothing. Most of them then begin terms of their own.
	from := func(dir string) *instance { return openCache(t, keptIn(dirWithFileOf(t, dir))) }
	fromEarly, fromLate, following, fresh := from(early), from(late), from(early), openCache(t, keptIn(t.TempDir()))
	fromEarly.promote(2)
	fromLate.promote(3)
	fresh.promote(1)

	forgetful := from(late)
	for epoch := range uint64(maxRememberedTerms) {
		forgetful.promote(2 + epoch)
	}

	other, err := Open(Config{Cluster: "other", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Close() }()

	for _, c := range []struct {
		name string
		log  *Cache
		dir  string
		want cachetypes.Gap
	}{
		{"a backup", master.Cache, early, cachetypes.NoGap},
		{"the rest of the present term", following.Cache, late, cachetypes.NoGap},
		{"the rest of an earlier term", fromEarly.Cache, late, cachetypes.GapInTerm},
		{"a term without writes", fromLate.Cache, idle, cachetypes.NoGap},
		{"the rest of a term, and one without writes", fromEarly.Cache, idle, cachetypes.GapInTerm},
		{"a removal in a later term", fromLate.Cache, removed, cachetypes.GapOfTerms},
		{"the same epoch of another master", fresh.Cache, early, cachetypes.GapOfTerms},
		{"a backup from before the oldest known term", forgetful.Cache, early, cachetypes.NoGap},
		{"another cluster", other, late, cachetypes.NoGap},
		{"no file", master.Cache, t.TempDir(), cachetypes.NoGap},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got, _, err := c.log.Internal().CompareDir(c.dir); got != c.want || err != nil {
				t.Errorf("the gap is %d, %v; want %d", got, err, c.want)
			}
		})
	}
}

// dirWithFileOf returns a new directory with the cache file of dir.
func dirWithFileOf(t *testing.T, dir string) string {
	to := t.TempDir()
	write(t, filepath.Join(to, copyFileName), read(t, filepath.Join(dir, copyFileName)))
	return to
}

// readOutline scans a file without loading its entries. Wherever the file is cut, it finds the same last write and as
// many terms as a full load.
func TestOutlineOfACutFile(t *testing.T) {
	a := openCache(t, keptIn(t.TempDir()))
	for epoch := range uint64(3) {
		a.promote(epoch + 1)
		a.put("k", "v")
		a.disk.save(atStop)
	}

	file := read(t, filepath.Join(a.cfg.Dir, copyFileName))
	for size := range len(file) + 1 {
		loaded := loadedFile{replica: newReplica(&unlimitedConfig)}
		_ = loaded.load(bytes.NewReader(file[:size]), &unlimitedConfig) // it always ends with an error
		var lastWrite uint64
		for _, ref := range loaded.entries() {
			lastWrite = ref.number
		}

		outline := readOutline(bytes.NewReader(file[:size]), "test")
		if outline.lastWrite != lastWrite || len(outline.history) != len(loaded.terms) {
			t.Fatalf("at %d bytes the outline is %+v, want record %d and the terms %v",
				size, outline, lastWrite, loaded.terms)
		}
	}
}

func FuzzOutline(f *testing.F) {
	f.Add(byte(frame.Live), append(make([]byte, oplog.BatchHeaderSize+oplog.RecordHeaderSize), 1))
	f.Add(byte(frame.Snapshot),
		slices.Concat(make([]byte, 8), []byte{byte(oplog.OpTerm)}, make([]byte, oplog.RecordHeaderSize)))
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		var o fileOutline
		_ = o.addFrame(frame.Kind(kind), body)
		if o.lastWrite > o.lastRecord {
			t.Errorf("a write lies behind the last record: %+v", o)
		}
	})
}

func TestCompareDirReportsAFileThatCannotBeOpened(t *testing.T) {
	_, _, err := openCache(t).CompareDir(filepath.Join(t.TempDir(), "in\x00valid"))
	if !errors.As(err, new(*fs.PathError)) {
		t.Errorf("error = %v, want that of opening the file", err)
	}
}

func TestCompareDirReportsAFileThatCannotBeRead(t *testing.T) {
	a := openCache(t)
	dir := t.TempDir()
	a.must(os.Mkdir(filepath.Join(dir, copyFileName), 0o700)) // A directory can be opened, but each read fails.

	if _, _, err := a.CompareDir(dir); !errors.As(err, new(*fs.PathError)) {
		t.Errorf("error = %v, want that of reading the file", err)
	}
}

// Record 12 of a file is malformed, so the intact write in record 13 does not count.
func TestOutlineEndsAtTheFirstMalformedRecord(t *testing.T) {
	term := func(idSize, epochSize int) []byte {
		rec := oplog.Record{Op: oplog.OpTerm, Key: make([]byte, idSize), Value: make([]byte, epochSize)}
		return logFrameFrom(12, rec)
	}
	for name, malformed := range map[string][]byte{
		"a short record":            frame.New(frame.Live, append(recordBatchFrom(12), 1)),
		"a term with a short id":    term(len(InstanceID{})-1, 8),
		"a term with a short epoch": term(len(InstanceID{}), 7),
	} {
		t.Run(name, func(t *testing.T) {
			first := logFrameFrom(11, recordOfPut("a", "1"))
			file := copyFileWith(first, malformed, logFrameFrom(13, recordOfPut("b", "2")))
			if got := readOutline(bytes.NewReader(file), "test").lastWrite; got != 11 {
				t.Errorf("last write = %d, want 11", got)
			}
		})
	}
}
