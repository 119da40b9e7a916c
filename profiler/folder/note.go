package folder

import (
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"
)

// This file has the notes, which are empty, hidden files in work/HASH. Their names say what is known of the file there.
// A file that an operator has retried has no note, because it may be corrected.

const (
	// uncheckedPrefix begins the name of the note that precedes a file. A sender can replace the file between its hash
	// and its move, so the hash counts only once this note is gone. A hash of Options.Pattern follows, because only
	// that call of Consume knows whether a file is still to come.
	uncheckedPrefix = ".interlok-unchecked-"
	// claimPrefix begins the name of the note that the file has had its hash. The hash covers the time of modification,
	// which can change by itself. So that time follows, in nanoseconds since 1970, and lets any master compare the
	// content. It also keeps the order of the files.
	claimPrefix = ".interlok-claimed-"
)

func uncheckedNote(hash, pattern string) place {
	return place{workFolder, hash, uncheckedPrefix + hashOfName(pattern)}
}

func claimNote(hash string, modified time.Time) place {
	return place{workFolder, hash, claimPrefix + strconv.FormatInt(modified.UnixNano(), 10)}
}

// readNotes returns what the notes among a folder's entries say. modified is zero without a note of a claim.
func readNotes(entries []fs.DirEntry) (modified time.Time, isUnchecked bool) {
	for _, entry := range entries {
		digits, isClaim := strings.CutPrefix(entry.Name(), claimPrefix)
		if nanoseconds, err := strconv.ParseInt(digits, 10, 64); isClaim && err == nil {
			modified = time.Unix(0, nanoseconds)
		}
		isUnchecked = isUnchecked || strings.HasPrefix(entry.Name(), uncheckedPrefix)
	}
	return modified, isUnchecked
}

// createNote creates a note. The caller syncs its folder.
func (t *tree) createNote(note place) error {
	path := t.pathOf(note)
	defer t.health.watch(path)()
	return os.WriteFile(path, nil, 0o666)
}

// removeNotes removes the notes in the folder work/HASH.
func (t *tree) removeNotes(hash string) error {
	defer t.health.watch(t.path(workFolder, hash))()

	entries, err := t.list(workFolder, hash)
	for _, entry := range entries {
		name := entry.Name()
		if !strings.HasPrefix(name, claimPrefix) && !strings.HasPrefix(name, uncheckedPrefix) {
			continue
		}
		if err := unlessMissing(os.Remove(t.path(workFolder, hash, name))); err != nil {
			return err
		}
	}
	return unlessMissing(err)
}

// vacate removes the folder work/HASH with its notes, once it has no file.
func (t *tree) vacate(hash string) error {
	defer t.health.watch(t.path(workFolder, hash))()

	err := t.removeNotes(hash)
	t.removeEmptyFolder(place{folder: workFolder, hash: hash})
	return err
}
