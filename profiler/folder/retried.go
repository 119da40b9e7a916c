package folder

import (
	"context"
	"slices"
	"time"
)

// manyDue is the number of due messages above which the worker does not search for their files before each step. A
// search reads two folders for each of them, so the cost of one file would grow with the number of the others.
const manyDue = 16

// retriedSearch is the result of a search for the files of the due messages.
type retriedSearch struct {
	// files are those in the folder "error".
	files []unfinishedFile
	// otherCount is the number of the other due messages, except those whose files are claimed.
	otherCount int
	// ended is when the search has ended.
	ended time.Time
}

// isReusable reports whether the result may serve for a further step.
func (s *retriedSearch) isReusable() bool {
	return len(s.files)+s.otherCount > manyDue && time.Since(s.ended) < pollInterval
}

// remove removes a file that the worker takes out of the folder "error".
func (s *retriedSearch) remove(file place) {
	s.files = slices.DeleteFunc(s.files, func(other unfinishedFile) bool { return other.place == file })
}

// findRetried returns the files in the folder "error" whose messages are due again. Only a working master gets a
// result.
func (w *worker) findRetried(ctx context.Context) (_ []unfinishedFile, err error) {
	if !w.search.isReusable() || w.checkMaster(ctx) != nil {
		w.search, err = w.searchRetried(ctx)
	}
	return w.search.files, err
}

// searchRetried looks for the file of each due message. It also records the due messages whose files are nowhere in
// this folder.
func (w *worker) searchRetried(ctx context.Context) (retriedSearch, error) {
	due, err := w.listDue(ctx, w.step.Name())
	if err != nil {
		w.member.setDeposed()
		return retriedSearch{}, err
	}

	var search retriedSearch
	lacking := map[string]bool{}
	for _, message := range due {
		hash := hashInID(message.ID)
		if hash == "" {
			search.otherCount++
			continue
		}

		file, err := w.tree.find(hash, workFolder, errorFolder)
		switch {
		case err != nil:
			return retriedSearch{}, err
		case file == nil:
			lacking[message.ID] = true
			search.otherCount++
		case file.folder == errorFolder:
			search.files = append(search.files, unfinishedFile{place: *file, firstMs: message.FirstMs})
		}
	}

	w.member.setLacking(lacking)
	search.ended = time.Now()
	return search, nil
}
