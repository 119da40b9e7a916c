package folder

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/consumer"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

const (
	// failedTime is for how long the status counts a file in the folder "error".
	failedTime = 7 * 24 * time.Hour
	// rereadTime is how often the folder "error" is read although it has not changed itself. A removal inside one of
	// its subfolders does not change it.
	rereadTime = time.Minute
	// readPauseFactor is how many times as long as a reading of that folder the pause after it lasts at least.
	readPauseFactor = 20
	// listBatch is how many entries of that folder are read with one call, so that a large one does not seem to hang.
	listBatch = 1000
)

// failedFiles counts the files in the folder "error" for the status. The folder is its only state, so each master comes
// to the same result. It has a goroutine of its own, so that it delays no delivery.
type failedFiles struct {
	tree    *tree
	pattern string
	source  *consumer.Source

	// recent has the files that the latest reading has found by their hashes, also those of other patterns.
	recent map[string]failedFile
	// readAt is when that reading ended, and readTime is how long it took.
	readAt   time.Time
	readTime time.Duration
	// modified is the time of modification that the folder had before that reading.
	modified time.Time
	// isShown says that the instance may have a count above 0.
	isShown bool
}

// failedFile is a file that has entered the folder "error" within failedTime.
type failedFile struct {
	id string
	// entered is the time of modification of the file's folder, which the move of the file has set.
	entered time.Time
	// isOwn says that the file matches the pattern of this call of Consume.
	isOwn bool
}

func (f *failedFiles) run(ctx context.Context) {
	// The first pause lets the consumer register with the instance.
	for pause := pollInterval; consumer.Sleep(ctx, pause); pause = consumer.CheckInterval {
		f.refresh(ctx)
		f.report(ctx)
	}
}

// refresh reads the folder if it may have changed, and if the latest reading has left time for that.
func (f *failedFiles) refresh(ctx context.Context) {
	rested := time.Since(f.readAt)
	if rested < readPauseFactor*f.readTime {
		return
	}

	folder, err := f.tree.stat(place{folder: errorFolder})
	if err != nil { // The folder is missing until a file fails. The scanner reports a broken file system.
		f.recent = nil
		f.modified = time.Time{}
		return
	}
	if folder.ModTime().Equal(f.modified) && rested < rereadTime {
		return
	}

	began := time.Now()
	f.recent = f.read(ctx)
	f.modified = folder.ModTime()
	f.readAt = time.Now()
	f.readTime = f.readAt.Sub(began)
}

// read returns the recent files in the folder. It skips what it cannot read.
func (f *failedFiles) read(ctx context.Context) map[string]failedFile {
	end := f.tree.health.watch(f.tree.path(errorFolder))
	folder, err := os.Open(f.tree.path(errorFolder))
	end()
	if err != nil {
		return nil
	}
	defer folder.Close()

	recent := map[string]failedFile{}
	for err == nil && ctx.Err() == nil {
		var hashes []string
		end := f.tree.health.watch(folder.Name())
		hashes, err = folder.Readdirnames(listBatch)
		end()

		for _, hash := range hashes {
			if file, isRecent := f.describe(hash); isRecent {
				recent[hash] = file
			}
		}
	}
	return recent
}

// describe returns the file in the subfolder with this hash, if it has one that is recent.
func (f *failedFiles) describe(hash string) (_ failedFile, isRecent bool) {
	info, err := f.tree.lstat(place{folder: errorFolder, hash: hash})
	if err != nil || !info.IsDir() || time.Since(info.ModTime()) >= failedTime {
		return failedFile{}, false
	}
	if known := f.recent[hash]; known.entered.Equal(info.ModTime()) {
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
	if len(f.recent) == 0 && !f.isShown {
		return
	}

	// The files were read first, so the list has each of them whose message was set aside.
	reported, err := f.source.ListReported(ctx)
	if err != nil {
		return
	}

	files := f.count(reported)
	err = f.source.ReportFailedFiles(ctx, files)
	f.isShown = files.Count > 0 || err != nil
}

// count sums up the files of this call of Consume, except for those with the given ids.
func (f *failedFiles) count(except []string) (sum ledger.FailedFiles) {
	slices.Sort(except)
	for _, file := range f.recent {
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
