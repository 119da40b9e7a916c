package folder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// restartable returns the context and the handler for one delivery of a file. A rehearsal calls that handler several
// times, and each later run gets the file opened anew, because the one before may have read or closed it.
func (w *worker) restartable(ctx context.Context, file place) (context.Context, handler) {
	isGone := func() bool {
		_, err := w.tree.stat(file)
		return errors.Is(err, fs.ErrNotExist)
	}

	hasRun := false
	handle := func(ctx context.Context, first *os.File) error {
		if !hasRun {
			hasRun = true
			return w.handle(ctx, first)
		}

		f, _, err := w.tree.open(file)
		if err != nil {
			return fmt.Errorf("the handler cannot begin again; let it leave its file in place: %w", err)
		}
		defer f.Close()
		return w.handle(ctx, f)
	}
	return context.WithValue(ctx, delivery.InputGoneKey{}, isGone), handle
}
