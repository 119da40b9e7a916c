package folder

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

const (
	// failedTime is for how long the status counts a file in the folder "error".
	failedTime = 7 * 24 * time.Hour
	// rereadTime is how often all subfolders of "error" are read at most. A removal inside one of them does not change
	// the folder itself.
	rereadTime = time.Minute
	// readPauseFactor is how many times as long as such a full reading the pause after it lasts at least.
	readPauseFactor = 20
	// listBatch is how many entries of that folder are read with one call, so that a large one does not seem to hang.
	listBatch = 1000
)

// failedFiles counts the files in the folder "error" for the status. The folder is its only state, so each master comes
// to the same result. It has a goroutine of its own, so that it delays no delivery.
type failedFiles struct {
	tree    *tree
	pattern string
	source  *adapter.Source

	// files has what the latest reading has found, by the hashes.
	files map[string]failedFile
	// modified is the time of modification that the folder had before that reading.
	modified time.Time
	// nextFull is when all subfolders are read again.
	nextFull time.Time
	// isShown says that the instance may have a count above 0.
	isShown bool
}

// failedFile is a file in the folder "error". Its fields are zero if it has been there for failedTime.
type failedFile struct {
	id string
	// entered is the time of modification of the file's folder, which the move of the file has set.
	entered time.Time
	// isOwn says that the file matches the pattern of this call of Consume.
	isOwn bool
}

func (f *failedFiles) run(ctx context.Context) {
	// The first pause lets the consumer register with the instance.
	for pause := pollInterval; timing.Sleep(ctx, pause); pause = adapter.CheckInterval {
		f.refresh(ctx)
		f.report(ctx)
	}
}

// refresh reads the folder if it has changed, or if a full reading is due. Only a full one looks at the subfolders that
// it knows already, so a new file is soon found among any number of others.
func (f *failedFiles) refresh(ctx context.Context) {
	folder, err := f.tree.stat(place{folder: errorFolder})
	if err != nil { // The folder is missing until a file fails. The scanner reports a broken file system.
		f.files = nil
		f.modified = time.Time{}
		return
	}

	began := time.Now()
	isFull := !began.Before(f.nextFull)
	if !isFull && folder.ModTime().Equal(f.modified) {
		return
	}

	f.files = f.read(ctx, isFull)
	f.modified = folder.ModTime()
	if isFull {
		f.nextFull = time.Now().Add(max(rereadTime, readPauseFactor*time.Since(began)))
	}
}

// read returns the files in the folder by their hashes. It skips what it cannot read.
func (f *failedFiles) read(ctx context.Context, isFull bool) map[string]failedFile {
	end := f.tree.health.watch(f.tree.path(errorFolder))
	folder, err := os.Open(f.tree.path(errorFolder))
	end()
	if err != nil {
		return nil
	}
	defer folder.Close()

	files := map[string]failedFile{}
	for err == nil && ctx.Err() == nil {
		var hashes []string
		end := f.tree.health.watch(folder.Name())
		hashes, err = folder.Readdirnames(listBatch)
		end()

		for _, hash := range hashes {
			file, isFound := f.files[hash]
			if isFull || !isFound {
				file, isFound = f.describe(hash)
			}
			if isFound {
				files[hash] = file
			}
		}
	}
	return files
}

// describe returns the file in the subfolder with this hash, if it has one.
func (f *failedFiles) describe(hash string) (_ failedFile, isFound bool) {
	info, err := f.tree.lstat(place{folder: errorFolder, hash: hash})
	if err != nil || !info.IsDir() {
		return failedFile{}, false
	}
	if time.Since(info.ModTime()) >= failedTime {
		return failedFile{}, true
	}
	if known := f.files[hash]; known.entered.Equal(info.ModTime()) {
		return known, true
	}

	file, err := f.tree.find(hash, errorFolder)
	if err != nil || file == nil || hashInID(file.id()) == "" {
		return failedFile{}, false
	}
	return failedFile{id: file.id(), entered: info.ModTime(), isOwn: matches(f.pattern, file.name)}, true
}

// lstat describes a file or a folder without opening it.
func (t *tree) lstat(p place) (fs.FileInfo, error) {
	path := t.pathOf(p)
	defer t.health.watch(path)()
	return os.Lstat(path)
}

// report sends the count to the instance. An unchanged count is sent again, because the instance forgets it if the
// program's stream breaks.
func (f *failedFiles) report(ctx context.Context) {
	if f.count(nil).Count == 0 && !f.isShown {
		return
	}

	// The files were read first, so the list has each of them whose message was set aside.
	reported, err := f.source.ListReported(ctx)
	if err != nil {
		return
	}

	files := f.count(reported)
	err = f.source.ReportFailedFiles(ctx, files.Count, files.Newest, files.Entered)
	f.isShown = files.Count > 0 || err != nil
}

// count sums up the files of this call of Consume, except for those with the given ids.
func (f *failedFiles) count(except []string) (sum notices.FailedFiles) {
	slices.Sort(except)
	for _, file := range f.files {
		if _, isExcepted := slices.BinarySearch(except, file.id); isExcepted || !file.isOwn {
			continue
		}

		sum.Count++
		if cmp.Or(file.entered.Compare(sum.Entered), cmp.Compare(file.id, sum.Newest)) > 0 {
			sum.Newest = file.id
			sum.Entered = file.entered
		}
	}
	return sum
}
