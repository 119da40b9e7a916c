package folder

import (
	"bufio"
	"cmp"
	"io/fs"
	"time"
)

// The buffer for hashing has the size of its file, within these limits.
const (
	minHashBuffer = 4 << 10
	maxHashBuffer = 256 << 10
)

// version is the content that a file has had at some time. The time of modification only shows when to read a file
// again, because it can change by itself: the write cache of rclone renews it when a new file is read.
type version struct {
	// FileInfo is the latest description under which the file has had this content.
	fs.FileInfo
	// hash is computed with firstModified, the time of the file's first version. So only the content changes it.
	hash          string
	firstModified time.Time
}

// nextVersion returns the present version of a file. earlier has no FileInfo if the file has not been read before.
func (t *tree) nextVersion(p place, earlier version) (version, error) {
	f, info, err := t.open(p)
	if err != nil {
		return earlier, err
	}
	defer f.Close()
	if earlier.FileInfo != nil && isUnchanged(earlier, info) {
		return earlier, nil
	}

	bufferSize := min(max(info.Size(), minHashBuffer), maxHashBuffer)
	content := bufio.NewReaderSize(watchedFile{f, t.health}, int(bufferSize))

	firstModified := cmp.Or(earlier.firstModified, info.ModTime())
	hash, err := hashOf(info.Name(), firstModified, content)
	if err != nil {
		return earlier, err
	}
	return version{FileInfo: info, hash: hash, firstModified: firstModified}, nil
}
