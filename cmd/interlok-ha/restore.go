package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func (a *app) restoreCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore FILE [SETTINGS] [--set KEY=VALUE]...",
		Short: "Begin a new cluster with the entries of a backup",
		Long: `Fill the state directory from a backup. Run it on the machine of init, before
its first start. The other machines join, and copy the entries. All later
fencing tokens are greater than those of the old cluster. A damaged FILE and
existing state are refused. Where init starts the instance, use init --restore.

SETTINGS is ` + systemFile + ` unless another is named.`,
		Example: "  interlok-ha restore orders.backup conf/bootstrap.properties",
		Args:    cobra.RangeArgs(1, 2),
	}

	sets := settingsFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		file := append(args, systemFile)[1]
		files := []string{file}
		if info, err := os.Stat(file); err == nil && info.IsDir() { // the --dir of init
			file = filepath.Join(file, setup.SettingsFile)
			files[0] = file
		} else if err != nil && len(args) == 1 && a.hasSettings(*sets) {
			file = ""
			files = nil
		}

		s, err := a.load(*sets, files, true)
		if err != nil {
			return err
		}

		r, err := a.restore(cmd.Context(), args[0], s, file)
		if err != nil {
			return err
		}
		return a.printer.Print(r, func(out *screen.Page) {
			out.Line("restored " + r.String() + " to " + s.StateDir)
			out.Line(out.Bold("next: ") + "start this instance, and then the others")
		})
	}
	return cmd
}

// restore fills the state directory from the backup with the given name. s has the settings, which were read from file.
func (a *app) restore(ctx context.Context, name string, s *config.Settings, file string) (backupResult, error) {
	in, err := os.Open(name)
	if err != nil {
		return backupResult{}, fmt.Errorf("cannot read the backup: %w", err)
	}
	defer func() { _ = in.Close() }()

	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()

	var service map[string]string
	if unit := setup.ServiceOf(file); unit != "" {
		service = setup.ServiceProperties(ctx, unit)
	}
	return a.readBackup(ctx, name, in, func(b *cache.BackupReader) error { return setup.Restore(b, s, file, service) })
}

// restoreForInit carries out `init --restore`, once the settings are written. It returns nil without that flag.
func (a *app) restoreForInit(cmd *cobra.Command, m *setup.Machine) (*backupResult, error) {
	if !cmd.Flags().Changed("restore") {
		return nil, nil
	}

	s, err := m.Settings()
	if err != nil {
		return nil, err
	}
	r, err := a.restore(cmd.Context(), cmd.Flag("restore").Value.String(), s, m.File)
	return &r, err
}

const misplacedRestore = "--restore stands behind the two dashes, so it goes to your command, and init restores nothing"

// refuseMisplacedRestore refuses a command to which init's flag --restore was appended, because the cluster would start
// empty. A service may have a flag of that name too, so only a flag that names one of our backups is refused.
func refuseMisplacedRestore(command []string) error {
	if slices.ContainsFunc(restoreArguments(command), isBackup) {
		return cli.UsageError(misplacedRestore,
			"write it first: "+shell.Plain(shell.Interlok("init --restore FILE ... -- COMMAND")))
	}
	return nil
}

// restoreArguments returns the values of all flags named --restore in a command.
func restoreArguments(command []string) (files []string) {
	for i, arg := range command {
		if file, ok := strings.CutPrefix(arg, "--restore="); ok {
			files = append(files, file)
		} else if arg == "--restore" && i+1 < len(command) {
			files = append(files, command[i+1])
		}
	}
	return files
}

// backupPrefix is the text with which the backups of every release begin.
const backupPrefix = "ILHBACK"

// isBackup reports whether a file begins like a backup. The rest of the file may be damaged.
func isBackup(name string) bool {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // opening a pipe could block
		return false
	}

	in, err := os.Open(name)
	if err != nil {
		return false
	}
	defer func() { _ = in.Close() }()

	head := make([]byte, len(backupPrefix))
	_, err = io.ReadFull(in, head)
	return err == nil && string(head) == backupPrefix
}
