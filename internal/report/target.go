package report

import (
	"os"

	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// Target returns the cluster of the instance that has started this program, for the commands that its errors advise.
func Target() shell.Target { return shell.OfSocket(os.Getenv("INTERLOK_HA_SOCKET")) }
