package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/config"
)

func (a *app) keygenCmd() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "keygen [--out FILE]",
		Short: "Generate a cluster key for failover.key.file",
		Long: `Generate a random key and print it. All instances of a cluster need the same
one: write it to a file that only their user can read, and name that file in
failover.key.file. With --out the key goes to such a file, which must not exist
yet. The output also serves as a token for failover.admin.token.file.`,
	}
	cmd.Flags().StringVar(&out, "out", "", "write the key to a new `FILE` with mode 0600, in place of standard output")
	cmd.RunE = func(*cobra.Command, []string) error {
		key, err := config.Keygen(rand.Reader)
		if err != nil {
			return err
		}
		if out != "" {
			return writeKey(out, key)
		}
		return a.printer.Print(map[string]string{"key": key}, func(out *screen.Page) { out.Line(key) })
	}
	return cmd
}

func writeKey(name, key string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, key)
	if err = errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(name) // removes the incomplete file, because a second attempt would refuse to replace it
	}
	return err
}
