package folder

import (
	"os"
	"strconv"
	"strings"
	"time"
)

// This file lets any master find out whether a file in the folder "work" still has the content with which it was
// claimed. The file's hash covers that content, but also the time of modification, which can change by itself. So an
// empty note beside the file has that time in its name. A file that an operator has retried has no note, because it may
// be corrected.

// claimPrefix begins the name of a note. The nanoseconds since 1970 follow.
const claimPrefix = ".interlok-claimed-"

// noteClaim creates the note for a file that is about to be moved to the place p. That move syncs the note's folder.
func (t *tree) noteClaim(p place, modified time.Time) error {
	p.name = claimPrefix + strconv.FormatInt(modified.UnixNano(), 10)
	path := t.pathOf(p)
	defer t.health.watch(path)()
	return os.WriteFile(path, nil, 0o666)
}

// findClaim returns the note of the file with this hash, and the time in it. Both are zero if there is none.
func (t *tree) findClaim(hash string) (note place, modified time.Time, _ error) {
	entries, err := t.list(workFolder, hash)
	for _, entry := range entries {
		digits, isNote := strings.CutPrefix(entry.Name(), claimPrefix)
		if nanoseconds, err := strconv.ParseInt(digits, 10, 64); isNote && err == nil {
			return place{workFolder, hash, entry.Name()}, time.Unix(0, nanoseconds), nil
		}
	}
	return place{}, time.Time{}, unlessMissing(err)
}

// removeClaim removes the note of the file with this hash, if it has one.
func (t *tree) removeClaim(hash string) error {
	note, modified, err := t.findClaim(hash)
	if modified.IsZero() {
		return err
	}

	path := t.pathOf(note)
	defer t.health.watch(path)()
	return unlessMissing(os.Remove(path))
}
