package setup

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// Service is the unit of the package.
const Service = "interlok-ha.service"

// ServiceOf returns the service of the package that reads a file of settings, or "" if none does.
func ServiceOf(file string) string {
	file, _ = filepath.Abs(file) // after an error it is in no folder
	if filepath.Base(file) != SettingsFile {
		return ""
	}

	switch dir := filepath.Dir(file); {
	case dir == SystemDir:
		return Service
	case filepath.Dir(dir) == SystemDir:
		return "interlok-ha@" + filepath.Base(dir) + ".service"
	}
	return ""
}

// ServiceProperties returns what systemd knows about a service of the package. It returns nil if the package
// is not installed, or systemd does not run.
func ServiceProperties(ctx context.Context, unit string) map[string]string {
	const names = "Id,LoadState,ActiveState,UnitFileState,User,Group,SupplementaryGroups,WorkingDirectory," +
		"ProtectHome,PrivateTmp,BindPaths,BindReadOnlyPaths,StateDirectory,ProtectSystem,ReadWritePaths," +
		"AmbientCapabilities,NoNewPrivileges"
	return unitProperties(ctx, unit, names)
}

// unitProperties returns the properties of a unit, or nil if it is not loaded. names is a list with commas, and has to
// include LoadState.
func unitProperties(ctx context.Context, unit, names string) map[string]string {
	out, _ := exec.CommandContext(ctx, "systemctl", "show", "-p", names, unit).Output()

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

// Start enables the service, and returns when its instance takes part in the cluster.
func Start(ctx context.Context) error {
	if err := systemctl(ctx, "enable", "--now", Service); err != nil {
		return &admin.Error{
			Detail: "the files are written, but " + err.Error(),
			Mend: shell.Target{}.Sprintf("%s or %s says why; correct that, and run this again",
				shell.Interlok("doctor"), shell.ServiceLog("-u")),
		}
	}
	return nil
}

func systemctl(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s failed: %w: %s", shell.Plain(shell.Systemctl("", args...)), err, bytes.TrimSpace(out))
	}
	return nil
}
