package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// backupResult is the output of `backup` and `restore`.
type backupResult struct {
	File     string     `json:"file"`
	Entries  int64      `json:"entries"`
	Bytes    int64      `json:"bytes"`
	Position string     `json:"position"`
	Taken    admin.Time `json:"taken"`
}

func (r backupResult) String() string {
	return fmt.Sprintf("%s (%s) as of %s",
		screen.Count(int(r.Entries), "entry", "entries"), screen.SizeText(r.Bytes), r.Taken.UTC().Format(time.RFC3339))
}

func (a *app) backupCmd() *cobra.Command {
	return a.instanceCommand(&cobra.Command{
		Use:   "backup FILE",
		Short: "Save all caches and workflow runs to a file",
		Long: `Save all caches, with the runs of workflows, as they are at one committed
position. Run it on the master or on a slave that is in sync; the service goes
on meanwhile. FILE is replaced only when the new backup is complete and
verified. It is not encrypted, and has neither the key nor the settings.`,
		Example: "  interlok-ha backup /srv/backups/orders.backup",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *adminclient.Client) error {
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()

		name := cmd.Flags().Arg(0)
		var r backupResult
		err := replaceFile(name, func(w io.Writer) error {
			return c.Backup(ctx, func(in io.Reader) (err error) {
				r, err = a.readBackup(ctx, name, io.TeeReader(in, w), (*cache.BackupReader).Verify)
				return err
			})
		})
		if err != nil {
			return err
		}

		return a.printer.Print(r, func(out *screen.Page) { out.Line("saved " + r.String()) })
	})
}

// readBackup opens the stream in as a backup, and calls use with it, while it shows the progress. It returns a summary
// of the backup.
func (a *app) readBackup(
	ctx context.Context, name string, in io.Reader, use func(*cache.BackupReader) error,
) (backupResult, error) {
	p := a.progressOf(ctx, in)
	defer p.clear()

	b, err := cache.NewBackupReader(p)
	if err == nil {
		p.total = b.Bytes
		err = use(b)
	}
	if err != nil {
		return backupResult{}, fmt.Errorf("%s: %w", name, err)
	}

	return backupResult{
		File:     name,
		Entries:  b.Entries,
		Bytes:    p.read,
		Position: admin.FormatPosition(b.Pos),
		Taken:    admin.Time{Time: time.UnixMilli(b.UnixMilli)},
	}, nil
}

// replaceFile replaces a file with the content that fill writes. Only the owner can read the new file.
func replaceFile(name string, fill func(io.Writer) error) error {
	info, err := os.Lstat(name)
	isSpecial := err == nil && !info.Mode().IsRegular()
	if name == "" || name == "-" || isSpecial {
		return cli.UsageError(fmt.Sprintf("%q is not a regular file", name), "name a file, such as orders.backup")
	}

	err = smallfile.ReplaceWith(name, func(file *os.File) error { return fill(&syncingFile{file: file}) })
	if _, isOfFile := errors.AsType[*fs.PathError](err); isOfFile { // The error may name only a temporary file.
		return fmt.Errorf("cannot write %s: %w", name, err)
	}
	return err
}

// syncingFile syncs its file after every few megabytes that are written. A backup may go to the disk on which the
// instance commits its cache, and one large sync at the end would hold those commits up.
type syncingFile struct {
	file     *os.File
	unsynced int
}

func (f *syncingFile) Write(b []byte) (int, error) {
	n, err := f.file.Write(b)
	f.unsynced += n
	if err == nil && f.unsynced >= 8<<20 {
		f.unsynced = 0
		err = f.file.Sync()
	}
	return n, err
}
