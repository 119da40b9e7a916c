package main

import (
	"errors"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
)

// prepareImageCmd returns the subcommand that creates the folders of the container image, which has no other program to
// do that. Users mount a volume at /state. A new named volume inherits the mode of that folder, so every user may write
// to it. An instance that runs as root stores its state below /var/lib, so that path becomes a link to /state.
func prepareImageCmd() *cobra.Command {
	return &cobra.Command{
		Use:    "image-dirs",
		Short:  "Make the folders of the container image",
		Hidden: true,
		RunE: func(*cobra.Command, []string) error {
			if err := os.Mkdir("/var", 0o755); err != nil {
				return cli.UsageError("this is not an empty image: "+err.Error(), "only the Dockerfile runs this")
			}
			return errors.Join(os.Mkdir("/state", 0o700), os.Chmod("/state", fs.ModeSticky|0o777),
				os.Symlink("../state", "/var/lib"))
		},
	}
}
