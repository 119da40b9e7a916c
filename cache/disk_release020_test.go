package cache

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

func TestCompareDirReportsAFileThatCannotBeOpened(t *testing.T) {
	_, _, err := idleCache().CompareDir(filepath.Join(t.TempDir(), "in\x00valid"))
	if !errors.As(err, new(*fs.PathError)) {
		t.Errorf("error = %v, want that of opening the file", err)
	}
}

func TestOutlineEndsAtTheFirstMalformedRecord(t *testing.T) {
	term := func(idSize, epochSize int) []byte {
		return madeLog(12, oplog.Record{Op: oplog.OpTerm, Key: make([]byte, idSize), Value: make([]byte, epochSize)})
	}
	for name, malformed := range map[string][]byte{
		"a short record":            frame.New(frame.Live, append(madeBatch(12), 1)),
		"a term with a short id":    term(len(InstanceID{})-1, 8),
		"a term with a short epoch": term(len(InstanceID{}), 7),
	} {
		file := madeCopy(madeLog(11, madePut("a", "1")), malformed, madeLog(13, madePut("b", "2")))
		if got := readOutline(bytes.NewReader(file), "test").lastWrite; got != 11 {
			t.Errorf("%s: last write = %d, want 11", name, got)
		}
	}
}
