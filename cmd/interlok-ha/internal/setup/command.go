package setup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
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

// checkCommand refuses a command that works in the user's shell, but would not work in interlok-ha.service, which has
// another user, PATH and working directory. If that service is not to be started, a missing program only causes a note.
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
		if err := cmp.Or(err, findScript(command)); err != nil {
			m.note("COMMAND cannot be run here yet: %v", err)
		}
		return nil
	}

	switch {
	case strings.ContainsFunc(strings.Join(command, ""), unicode.IsControl):
		return refuse("write a script, and name that", "COMMAND has a line break or another control character")
	case err != nil && strings.Contains(command[0], " "):
		return refuse("put no quotes around COMMAND and its arguments", "there is no program %q", command[0])
	case err != nil:
		return refuse(installHint+witnessHint, "COMMAND cannot be run here: %v", err)
	case !filepath.IsAbs(path):
		return refuse("write the whole path", "the service would not find %s, because it starts in /", path)
	case path != command[0] && !inServicePath(command[0]):
		return refuse("write "+path, "the service would not find %s, because it has another PATH", command[0])
	}

	return cmp.Or(CheckInstalled(ctx, m.service, "COMMAND", append([]string{path}, command[1:]...)),
		m.checkArguments(command[1:]))
}

const (
	installHint = "install it on each machine that can be master, for example in /usr/local/bin"
	witnessHint = "; a machine that only votes and stores a copy needs join --witness"
)

// CheckInstalled returns an error if the program of a command, or the script that it is given, is missing or out of
// reach for a systemd service. service has the properties of that service, and may be nil. Only absolute paths are
// checked, so the current folder and PATH do not matter. name is what the error calls the command.
func CheckInstalled(ctx context.Context, service map[string]string, name string, command []string) error {
	if err := findScript(command); err != nil {
		return refuse("copy it to each machine that can be master", "the script of %s is missing: %v", name, err)
	}

	path := command[0]
	if !filepath.IsAbs(path) {
		return nil
	}
	if _, err := exec.LookPath(path); err != nil {
		return refuse(installHint, "%s cannot be run here: %v", name, err)
	}
	if service == nil {
		return nil
	}

	switch {
	case hiddenPath(service, path) != "":
		return refuse(installHint, "%s hides home and temporary folders, so it would not find %s", service["Id"],
			hiddenPath(service, path))
	case !mayRun(ctx, service, path):
		return refuse("chmod o+rx the program and its folders", "%s runs as the user %s, who may not run %s",
			service["Id"], service["User"], path)
	}
	return nil
}

var scriptEndings = []string{".jar", ".js", ".php", ".pl", ".py", ".rb", ".sh"}

// findScript returns an error if the first operand of a command is the absolute path of a script that does not exist.
// Other arguments are not checked, because they may name a file that the command creates, or one in a container.
func findScript(command []string) error {
	i := 1 + slices.IndexFunc(command[1:], func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if i == 0 || !filepath.IsAbs(command[i]) || !slices.Contains(scriptEndings, filepath.Ext(command[i])) {
		return nil
	}
	isLine := strings.Contains(command[i], " ") // as in sh -c
	if _, err := os.Stat(command[i]); errors.Is(err, fs.ErrNotExist) && !isLine {
		return err
	}
	return nil
}

// checkArguments refuses an argument of the command that names a file which exists here, but which the systemd service
// would not find. The path may be relative, or lie in a folder that is hidden from the service. In an argument such as
// --config=FILE, the part after the "=" counts.
func (m *Machine) checkArguments(args []string) error {
	for i, arg := range args {
		name := arg[strings.LastIndex(arg, "=")+1:]
		info, err := os.Stat(name)

		// A bare word after the first argument is not taken for a file. It may be the name of a queue, for example,
		// that happens to equal the name of a file here.
		isWord := i > 0 && !strings.ContainsAny(name, "./")
		if err != nil || !info.Mode().IsRegular() || isWord {
			continue
		}

		if !filepath.IsAbs(name) {
			if _, err := os.Stat(filepath.Join("/", m.service["WorkingDirectory"], name)); err != nil {
				return refuse("write the whole path; if it means no file, run this in another folder",
					"the service would not find %s, because it starts in /", name)
			}
		} else if path := hiddenPath(m.service, name); path != "" {
			return refuse("move it, for example to /srv or /etc, on each machine that can be master",
				"%s hides home and temporary folders, so COMMAND would not find %s", Service, path)
		}
	}
	return nil
}

// hiddenPath checks whether ProtectHome= or PrivateTmp= hides a file from a systemd service with the given properties.
// It returns the hidden path, which may be the target of a symbolic link, or "" if the service can see the file.
func hiddenPath(service map[string]string, path string) string {
	// With bind mounts, the administrator has chosen which files the service sees, so none is assumed to be hidden.
	if service["BindPaths"]+service["BindReadOnlyPaths"] != "" {
		return ""
	}

	var dirs []string
	if home := service["ProtectHome"]; home == "yes" || home == "tmpfs" {
		dirs = append(dirs, "/home/", "/root/")
	}
	if service["PrivateTmp"] != "no" {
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

// MayRead reports whether a service may read a file. It returns true if that cannot be found out.
func MayRead(ctx context.Context, service map[string]string, path string) bool {
	return passesTest(ctx, service, "-r", path)
}

// mayRun is like [MayRead], for executing the file.
func mayRun(ctx context.Context, service map[string]string, path string) bool {
	return passesTest(ctx, service, "-x", path)
}

// passesTest runs test(1) with the user and the groups of a service. It returns true if the test cannot be run.
func passesTest(ctx context.Context, service map[string]string, flag, path string) bool {
	account, err := user.Lookup(service["User"])
	if err != nil {
		return true
	}

	line := append(asUser(account, service), "test", flag, path)
	out, err := exec.CommandContext(ctx, line[0], line[1:]...).CombinedOutput()

	// test(1) fails silently, so any output is an error message of setpriv, which could not run the test.
	_, denied := errors.AsType[*exec.ExitError](err)
	return !denied || len(out) > 0
}

// asUser returns the words that run a command with the user and the groups of a service.
func asUser(account *user.User, service map[string]string) []string {
	groups := strings.Join(groupsOf(account, service), ",")
	return []string{"setpriv", "--reuid", account.Uid, "--regid", account.Gid, "--groups", groups}
}

// groupsOf returns the ids of the groups of a service that runs under the given account.
func groupsOf(account *user.User, service map[string]string) []string {
	groups, _ := account.GroupIds() // after an error the account has only its own group
	for name := range strings.FieldsSeq(service["Group"] + " " + service["SupplementaryGroups"]) {
		if group, err := user.LookupGroup(name); err == nil {
			name = group.Gid
		}
		groups = append(groups, name)
	}
	return groups
}
