package cache

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

func verifyMadeBackup(in io.Reader) error {
	b, err := NewBackupReader(in)
	if err != nil {
		return err
	}
	return b.Verify()
}

func TestBackupReaderSaysWhatIsWrongWithAFile(t *testing.T) {
	parts := partsOfBackup(BackupHeader{}, snapshotEntryBytes(1, recordOfPut("k", "v")))
	head, names, entries, end := parts[0], parts[1], parts[2], parts[3]
	tooLarge := frame.New(frame.Snapshot, make([]byte, oplog.MaxFrame+1))[:frame.HeaderSize]
	for name, c := range map[string]struct {
		parts [][]byte
		err   string
	}{
		"whole":                {parts, ""},
		"another kind of file": {[][]byte{copyFileWith()}, "this is not a backup"},
		"a later format":       {[][]byte{flipBit(head, len(backupMagic)-1), names}, "a later release"},
		"cut in the header":    {[][]byte{head[:20]}, "cut short after byte 0"},
		"cut after the header": {[][]byte{head}, "cut short after byte 64"},
		"cut in a frame":       {[][]byte{head, names, entries[:12]}, "cut short after byte"},
		"no welcome":           {[][]byte{head, frame.New(frame.Hello, names[frame.HeaderSize:])}, "damaged after"},
		"a short welcome":      {[][]byte{head, frame.New(frame.Welcome, []byte{1})}, "damaged after"},
		"a flipped bit":        {[][]byte{head, names, withFlippedBit(entries), end}, "damaged after"},
		"an overlong frame":    {[][]byte{head, names, tooLarge}, "damaged after"},
		"a missing frame":      {[][]byte{head, names, end}, "its checksum is wrong"},
		"bytes after the end":  {[][]byte{head, names, entries, end, {0}}, "damaged after"},
	} {
		t.Run(name, func(t *testing.T) {
			wantErrorText(t, verifyMadeBackup(bytes.NewReader(slices.Concat(c.parts...))), c.err)
		})
	}
}

func TestBackupReaderDoesNotBlameTheFileForAFailedRead(t *testing.T) {
	wantErrorText(t, verifyMadeBackup(iotest.ErrReader(errBrokenDisk)), errBrokenDisk.Error())
}

func TestFailedRestoreLeavesNoCopy(t *testing.T) {
	entry := snapshotEntryBytes(1, recordOfPut("k", "v"))
	whole := slices.Concat(partsOfBackup(BackupHeader{}, entry)...)
	huge := slices.Concat(partsOfBackup(BackupHeader{Memory: 1 << 40}, entry)...)
	for name, c := range map[string]struct {
		file    []byte
		blocked string // A directory takes the place of this file.
		err     string
	}{
		"a damaged backup":         {file: withFlippedBit(whole), err: "damaged"},
		"too little memory":        {file: huge, err: "failover.cache.max.bytes"},
		"intact cannot be written": {file: whole, blocked: intactFileName, err: intactFileName},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.MkdirAll(filepath.Join(dir, c.blocked), 0o700); err != nil {
				t.Fatal(err)
			}

			wantErrorText(t, restoreBackup(c.file, Config{Dir: dir, MaxBytes: lowestMaxBytes}), c.err)
			if _, err := os.Stat(filepath.Join(dir, copyFileName)); err == nil {
				t.Error("the directory has a copy")
			}
		})
	}
}

func TestRestoreOfADamagedBackupRemovesWhatItHasWritten(t *testing.T) {
	dir := t.TempDir()
	entries := snapshotEntryBytes(1, recordOfPut("k", "v"))
	file := withFlippedBit(slices.Concat(partsOfBackup(BackupHeader{}, entries)...))

	wantErrorText(t, restoreBackup(file, Config{Dir: dir, MaxBytes: lowestMaxBytes}), "damaged")
	if left := filesIn(t, dir); len(left) > 0 {
		t.Errorf("%d files are left, want none", len(left))
	}
}

func TestRestoreLeavesTheFileOfAnotherWriterAlone(t *testing.T) {
	next := filepath.Join(t.TempDir(), nextFileName)
	write(t, next, []byte("in use"))

	file := slices.Concat(partsOfBackup(BackupHeader{}, nil)...)
	if err := restoreBackup(file, Config{Dir: filepath.Dir(next)}); !errors.Is(err, fs.ErrExist) {
		t.Errorf("error = %v, want %v", err, fs.ErrExist)
	}
	if got := string(read(t, next)); got != "in use" {
		t.Errorf("the file has %q, want it unchanged", got)
	}
}
