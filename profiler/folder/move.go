package folder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// maxName is the longest name that the usual file systems accept, in bytes.
const maxName = 255

// move renames a file, and returns when that is on the disk. If the target exists, the file gets a free name beside it.
// A file that is gone needs no move. The preparations can hang for longer than a term, so move calls permit just before
// the rename, and returns its error.
//
// On NFS a rename can succeed and still return an error; see BUGS in rename(2). After an error, the caller therefore
// has to look for the file again.
func (t *tree) move(from, to place, permit func() error) error {
	source := t.pathOf(from)
	defer t.health.watch(source)()

	// The content comes first, because rows must not be sent from a file that a power cut could still shorten.
	err := t.disk.sync(source)
	if errors.Is(err, fs.ErrNotExist) {
		t.removeEmptyFolder(from)
		return nil
	}
	if err != nil {
		return err
	}

	target, err := t.prepare(from, to)
	if err != nil {
		return err
	}
	if err := permit(); err != nil {
		return err
	}
	if err := t.disk.rename(source, target); err != nil {
		return err
	}

	// The new name is synced before the removal of the old one, so the file always has at least one.
	for _, path := range []string{target, source} {
		if err := t.disk.sync(filepath.Dir(path)); err != nil {
			return err
		}
	}
	t.removeEmptyFolder(from)
	return nil
}

// moveBack returns a claimed file to the folder "in". It fails if another upload has taken the name.
func (t *tree) moveBack(file place) error {
	source := t.pathOf(file)
	defer t.health.watch(source)()

	if err := t.disk.renameFile(source, t.path(inFolder, file.name)); err != nil {
		return err
	}
	if err := t.disk.sync(t.path(inFolder)); err != nil {
		return err
	}
	if err := t.vacate(file.hash); err != nil {
		return err
	}
	return t.disk.sync(t.path(workFolder))
}

// prepare creates the folders of the place p, and returns a path there that no file has. It never creates Options.Dir.
func (t *tree) prepare(from, p place) (string, error) {
	dirs := []string{t.path(p.folder), t.path(p.folder, p.hash)}
	if from.folder == p.folder { // That folder was on the disk before the file was moved into it.
		dirs = dirs[1:]
	}

	for _, dir := range dirs {
		if err := t.disk.mkdir(dir); err != nil && !errors.Is(err, fs.ErrExist) {
			return "", err
		}
		if err := t.disk.sync(filepath.Dir(dir)); err != nil {
			return "", err
		}
	}

	entries, err := t.list(p.folder, p.hash)
	if err != nil {
		return "", err
	}
	p.name = freeName(p.name, entries)
	return t.pathOf(p), nil
}

// removeEmptyFolder removes the folder HASH that a file has left.
func (t *tree) removeEmptyFolder(p place) {
	if p.hash != "" {
		_ = os.Remove(t.path(p.folder, p.hash)) // A folder with other files stays.
	}
}

// freeName returns name if no entry has it, and otherwise the first free one of NAME.2, NAME.3 and so on. It ignores
// letter case, as some file systems do.
func freeName(name string, entries []fs.DirEntry) string {
	taken := map[string]bool{}
	for _, entry := range entries {
		taken[strings.ToLower(entry.Name())] = true
	}

	free := name
	for number := 2; taken[strings.ToLower(free)]; number++ {
		suffix := fmt.Sprintf(".%d", number)
		stem := name[:min(len(name), maxName-len(suffix))]
		free = strings.ToValidUTF8(stem, "_") + suffix
	}
	return free
}
