package folder

import (
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"
)

// A note is an empty, hidden file in work/HASH, whose name records a fact about the claimed file beside it. A file that
// an operator has retried has no note, because the operator may have corrected its content.

const (
	// uncheckedPrefix begins the name of an unchecked note, which is created before the file moves in. A sender can
	// replace the file after it was hashed, so the hash cannot be trusted while this note exists. The name ends with a
	// hash of Options.Pattern. That identifies the call of Consume that has created the note, and only this call may
	// remove a folder whose file has not arrived.
	uncheckedPrefix = ".interlok-unchecked-"
	// claimPrefix begins the name of a claim note, which says that the file matched its hash when it was claimed. The
	// name ends with the file's time of modification, in nanoseconds since 1970. The hash covers that time, which can
	// change although the content does not. So a master needs the original time to check the content. The times also
	// give the order of the files.
	claimPrefix = ".interlok-claimed-"
)

func uncheckedNote(hash, pattern string) place {
	return place{workFolder, hash, uncheckedPrefix + hashOfName(pattern)}
}

func claimNote(hash string, modified time.Time) place {
	return place{workFolder, hash, claimPrefix + strconv.FormatInt(modified.UnixNano(), 10)}
}

// readNotes returns the time in the claim note among a folder's entries, or zero if there is none. It also reports
// whether there is an unchecked note.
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
