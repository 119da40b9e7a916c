package folder

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"
	"time"
)

// These are the folders inside Options.Dir.
const (
	inFolder    = "in"
	workFolder  = "work"
	doneFolder  = "done"
	errorFolder = "error"
)

// unhashed stands in place of the hash of a file that was only just claimed.
const unhashed = "new"

// place is the path FOLDER/HASH/NAME of a file. In the folder "in" it has no hash.
type place struct{ folder, hash, name string }

// under returns the place of the same file in another folder.
func (p place) under(folder string) place { return place{folder, p.hash, p.name} }

// id returns the id of the file's message.
func (p place) id() string { return strings.ToValidUTF8(p.name, "?") + "@" + p.hash }

var idSuffix = regexp.MustCompile(`@([0-9a-f]{24})$`)

// hashInID returns the hash in the id of a file. It returns "" for the id of any other message.
func hashInID(id string) string {
	if match := idSuffix.FindStringSubmatch(id); match != nil {
		return match[1]
	}
	return ""
}

// hashOf returns the hash of a file. Ids and idempotency keys depend on it, so the formula must never change.
func hashOf(name string, modified time.Time, content io.Reader) (string, error) {
	sum := sha256.New()
	fmt.Fprintf(sum, "%s/%d/", name, modified.UnixNano())
	if _, err := io.Copy(sum, content); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s%.8x", hashOfName(name), sum.Sum(nil)), nil
}

// hashOfName returns how the hash of a file with this name begins.
func hashOfName(name string) string { return fmt.Sprintf("%.4x", sha256.Sum256([]byte(name))) }

// belongsTo reports whether an entry is the file for which the folder with this hash was created. The folder can also
// contain duplicates, and the backups of an editor.
func belongsTo(hash string, entry fs.DirEntry) bool {
	if !entry.Type().IsRegular() || isHidden(entry.Name()) {
		return false
	}
	return hash == unhashed || strings.HasPrefix(hash, hashOfName(entry.Name()))
}

func isHidden(name string) bool { return strings.HasPrefix(name, ".") }
