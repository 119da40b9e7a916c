package inspect

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// journalPage matches the beginning of the key of a page, in which a run stores a part of a long journal. The rest of
// the key is that of the run, without codec.RunPrefix.
var journalPage = regexp.MustCompile(`^` + codec.NotePrefix + `\d+/`)

// prefixFilter is a writer that passes on the lines of an export whose keys begin with a prefix.
type prefixFilter struct {
	prefix string
	out    io.Writer
	// line collects the current line, which can arrive in several writes.
	line []byte
}

// Write implements [io.Writer].
func (f *prefixFilter) Write(b []byte) (written int, err error) {
	for piece := range bytes.Lines(b) {
		f.line = append(f.line, piece...)
		if bytes.HasSuffix(piece, []byte("\n")) {
			if err := f.writeIfSelected(f.line); err != nil {
				return written, err
			}
			f.line = f.line[:0]
		}
		written += len(piece)
	}
	return written, nil
}

func (f *prefixFilter) writeIfSelected(line []byte) error {
	var entry admin.CacheEntry // This type has the same fields for the key as a line, and decodes no value.
	if err := json.Unmarshal(line, &entry); err != nil {
		return fmt.Errorf("read an entry: %w", err)
	}
	key, err := entry.RawKey()
	if err != nil {
		return err
	}

	// An imported run could not continue without the pages of its journal.
	owner := journalPage.ReplaceAllLiteralString(key, codec.RunPrefix)
	if strings.HasPrefix(key, f.prefix) || strings.HasPrefix(owner, f.prefix) {
		_, err = f.out.Write(line)
	}
	return err
}
