package cache

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

func ignoreReadEntry(string, *Entry, bool) {}

func TestReadFileSaysWhatIsWrongWithAFile(t *testing.T) {
	backup := func(entries []byte) []byte { return slices.Concat(partsOfBackup(BackupHeader{}, entries)...) }
	entry := snapshotEntryBytes(1, recordOfPut("k", "v"))
	for name, c := range map[string]struct {
		file []byte
		err  string
	}{
		"an empty file":            {nil, "neither a backup nor"},
		"a copy of a later format": {flipBit(copyFileWith(), len(diskMagic)-1), "a later release"},
		"a damaged copy": {
			copyFileWith(withFlippedBit(logFrameFrom(11, recordOfPut("k", "v")))), "damaged after",
		},
		"an unfinished snapshot":      {slices.Concat(headerBytes("test"), welcomeBytes()), "cut short after"},
		"a whole backup":              {backup(entry), ""},
		"a backup without its header": {[]byte(backupMagic), "cut short after"},
		"a short record number":       {backup(entry[:7]), "damaged after"},
		"a short second record":       {backup(slices.Concat(entry, entry[:10])), "damaged after"},
		"a removal in a backup": {
			backup(snapshotEntryBytes(1, oplog.Record{Op: oplog.OpRemove})), "damaged after",
		},
		"an unknown cache": {
			backup(snapshotEntryBytes(1, oplog.Record{Op: oplog.OpPut, Cache: 1})), "damaged after",
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := ReadFile(openMadeCopy(t, c.file, os.O_RDONLY), ignoreReadEntry)
			wantErrorText(t, err, c.err)
		})
	}
}

// The file is first open only for writing, and then closed. The error is that of the system, and reports no damage.
func TestReadFileDoesNotBlameTheContentForAFailedRead(t *testing.T) {
	file := openMadeCopy(t, copyFileWith(), os.O_WRONLY)
	if _, err := ReadFile(file, ignoreReadEntry); !errors.As(err, new(*fs.PathError)) {
		t.Errorf("error at the beginning of the file = %v, want that of the read", err)
	}
	if _, err := readCopyFile(file, ignoreReadEntry); !errors.As(err, new(*fs.PathError)) {
		t.Errorf("error within a copy = %v, want that of the read", err)
	}

	_ = file.Close()
	_, statErr := file.Stat()
	_, err := readCopyFile(file, ignoreReadEntry)
	wantErrorText(t, err, statErr.Error())
}

// Loading has stopped at a frame that is intact when it is read again. After an EOF or a wrong checksum, the instance
// was merely still writing that frame. Malformed content means that the file is damaged.
func TestWholeFrameWhereTheLoadHasStoppedIsDamageOnlyIfItWasMalformed(t *testing.T) {
	file := bytes.NewReader(logFrameFrom(11, recordOfPut("k", "v")))
	for loadErr, want := range map[error]bool{io.EOF: false, frame.ErrChecksum: false, errMalformed: true} {
		t.Run(fmt.Sprint("loadErr=", loadErr), func(t *testing.T) {
			if damaged, _ := classifyUnreadRest(file, 0, loadErr); damaged != want {
				t.Errorf("after the error %q the file counts as damaged: %v, want %v", loadErr, damaged, want)
			}
		})
	}
}

// growingFile shows its next state after each read, and stays in the last one.
type growingFile struct{ states [][]byte }

func (f *growingFile) ReadAt(b []byte, at int64) (int, error) {
	now := f.states[0]
	if len(f.states) > 1 {
		f.states = f.states[1:]
	}
	return bytes.NewReader(now).ReadAt(b, at)
}

// A reader can see a part of a write that crosses the end of a page. Whichever part it sees, and for however many
// reads, it must not report the file as damaged.
func TestFrameThatAppearsInPartsIsNoDamage(t *testing.T) {
	whole := frame.New(frame.Live, []byte("some records"))
	for _, preallocated := range []int{0, 100} {
		// state returns what some reads see while this many bytes of the frame are written.
		state := func(written, reads int) [][]byte {
			content := make([]byte, max(written, preallocated))
			copy(content, whole[:written])
			return slices.Repeat([][]byte{content}, reads)
		}

		// The frame is first absent, then partly written, and then whole.
		for part := range len(whole) {
			for before := range 8 {
				for during := range 12 {
					file := growingFile{slices.Concat(state(0, before), state(part, during), state(len(whole), 1))}
					if damaged, _ := classifyUnreadRest(&file, 0, io.EOF); damaged {
						t.Fatalf("damaged after %d reads of nothing, and %d reads of %d bytes", before, during, part)
					}
				}
			}
		}
	}
}
