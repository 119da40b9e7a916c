package setup

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
)

// servicePath has the folders in which a service of systemd looks for programs.
var servicePath = []string{"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"}

// checkCommand refuses a command that works in this shell, but not in the service of the package.
func (m *Machine) checkCommand(ctx context.Context) error {
	command := m.plan.Command
	if len(command) == 0 {
		return nil
	}
	if len(m.loaded.Units) > 0 {
		return refuse("leave out COMMAND, or remove "+keyUnit+" from "+m.File,
			"the master runs either a unit or a COMMAND")
	}
	path, err := exec.LookPath(command[0])
	if !m.Starts {
		if err != nil {
			m.note("COMMAND cannot be run here yet: %v", err)
		}
		return nil
	}
	const hint = "install it on each machine that can be master, for example in /usr/local/bin"
	switch {
	case strings.ContainsFunc(strings.Join(command, ""), unicode.IsControl):
		return refuse("write a script, and name that", "COMMAND has a line break or another control character")
	case err != nil && strings.Contains(command[0], " "):
		return refuse("put no quotes around COMMAND and its arguments", "there is no program %q", command[0])
	case err != nil:
		return refuse(hint+"; a machine that only votes needs join --witness", "COMMAND cannot be run here: %v", err)
	case m.hidden(path) != "":
		return refuse(hint, "%s hides home and temporary folders, so it would not find %s", Service, m.hidden(path))
	case !filepath.IsAbs(path):
		return refuse("write the whole path", "the service would not find %s, because it starts in /", path)
	case path != command[0] && !inServicePath(command[0]):
		return refuse("write "+path, "the service would not find %s, because it has another PATH", command[0])
	case !mayRun(ctx, m.service["User"], path):
		return refuse("chmod o+rx the program and its folders", "%s runs as the user %s, who may not run %s",
			Service, m.service["User"], path)
	}
	return m.checkArguments(command[1:])
}

// checkArguments refuses arguments that name a file which the service would not see.
func (m *Machine) checkArguments(args []string) error {
	for _, arg := range args {
		name := arg[strings.LastIndex(arg, "=")+1:]
		info, err := os.Stat(name)
		if err != nil || !info.Mode().IsRegular() {
			continue
		}
		if !filepath.IsAbs(name) {
			if _, err := os.Stat(filepath.Join("/", m.service["WorkingDirectory"], name)); err != nil {
				return refuse("write the whole path; if it means no file, run this in another folder",
					"the service would not find %s, because it starts in /", name)
			}
		} else if hidden := m.hidden(name); hidden != "" {
			return refuse("move it, for example to /srv or /etc, on each machine that can be master",
				"%s hides home and temporary folders, so COMMAND would not find %s", Service, hidden)
		}
	}
	return nil
}

// hidden returns the path of a file, or of the target of its links, if the service cannot see it.
func (m *Machine) hidden(path string) string {
	var dirs []string
	if home := m.service["ProtectHome"]; home == "yes" || home == "tmpfs" {
		dirs = append(dirs, "/home/", "/root/")
	}
	if m.service["PrivateTmp"] != "no" {
		dirs = append(dirs, "/tmp/", "/var/tmp/")
	}
	path, _ = filepath.Abs(path)
	target, _ := filepath.EvalSymlinks(path) // after an error nothing is hidden
	for _, p := range []string{path, target} {
		if slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(p, dir) }) {
			return p
		}
	}
	return ""
}

func inServicePath(program string) bool {
	return slices.ContainsFunc(servicePath, func(dir string) bool {
		_, err := exec.LookPath(filepath.Join(dir, program))
		return err == nil
	})
}

// mayRun reports whether a user may execute a file. It returns true if that cannot be found out.
func mayRun(ctx context.Context, name, path string) bool {
	account, err := user.Lookup(name)
	if err != nil {
		return true
	}
	out, err := exec.CommandContext(ctx, "setpriv", "--reuid", account.Uid, "--regid", account.Gid, "--init-groups",
		"test", "-x", path).CombinedOutput()
	_, denied := errors.AsType[*exec.ExitError](err)
	return !denied || len(out) > 0
}
