package setup

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
)

// Service is the unit of the package.
const Service = "interlok-ha.service"

// ServiceProperties returns what systemd knows about the service of the package. It returns nil if the package
// is not installed, or systemd does not run.
func ServiceProperties(ctx context.Context) map[string]string {
	const names = "LoadState,User,ActiveState,UnitFileState,ProtectHome,PrivateTmp,WorkingDirectory"
	out, _ := exec.CommandContext(ctx, "systemctl", "show", "-p", names, Service).Output()
	values := map[string]string{}
	for line := range strings.Lines(string(out)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
	}
	if values["LoadState"] != "loaded" {
		return nil
	}
	return values
}

// Start enables the service, and returns when its instance takes part.
func Start(ctx context.Context) error {
	if err := systemctl(ctx, "enable", "--now", Service); err != nil {
		return &admin.Error{
			Detail: "the files are written, but " + err.Error(),
			Mend:   "interlok-ha doctor or journalctl -u interlok-ha says why; correct that, and run this again",
		}
	}
	return nil
}

func systemctl(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s failed: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
