package shell

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// program is the name of our program, and of the service that runs a machine's first cluster.
const program = "interlok-ha"

// init and join write the settings of a machine's first cluster to this place, and those of others to its subfolders.
const (
	SystemDir    = "/etc/interlok-ha"
	SettingsFile = "bootstrap.properties"
)

// Target is the cluster on which printed commands act. The zero value is a machine's first cluster, which needs no
// flags.
type Target struct {
	Cluster string // the value of --cluster, or empty to omit that flag
	File    string // the absolute path of the settings, or empty for those of the first cluster
}

// TargetOf returns the target of an instance with this cluster name and file of settings.
func TargetOf(cluster, file string) Target {
	file, err := filepath.Abs(file)
	if err != nil || filepath.Dir(filepath.Dir(file)) != SystemDir {
		return Target{}
	}
	return Target{Cluster: cluster, File: file}
}

// Installed returns the target of the cluster with this name, for a caller that has no settings. It looks at the disk.
func Installed(cluster string) Target {
	// Only the folder is examined, because the caller may not be allowed to enter it.
	dir := filepath.Join(SystemDir, cluster)
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return Target{}
	}
	return TargetOf(cluster, filepath.Join(dir, SettingsFile))
}

// Print returns the text of a command that acts on this target. A command that names its cluster already is left alone.
func (t Target) Print(c Command) string {
	var aimed Command
	switch isLater := t.File != ""; {
	case c.aim == byService:
		aimed = aimed.Then("", t.service())
	case c.aim == byCluster && t.Cluster != "" && !c.hasFlag("--cluster"):
		aimed = aimed.Then("--cluster", t.Cluster)
	case c.aim == byDir && isLater && !c.hasFlag("--dir"):
		aimed = aimed.Then("--dir", filepath.Dir(t.File))
	case c.aim == byInstance && isLater && !c.hasFlag("--instance"):
		aimed = aimed.Then("--instance", t.service()+".service")
	case c.aim == byFile && isLater && c.tail == "":
		aimed = aimed.Then("", t.File)
	}
	return c.head + aimed.tail + c.tail
}

// service returns the name of the systemd service that runs the instance, without its suffix.
func (t Target) service() string {
	if t.File == "" {
		return program
	}
	return program + "@" + filepath.Base(filepath.Dir(t.File))
}

func (c Command) hasFlag(flag string) bool { return slices.Contains(c.flags, flag) }

// Text is a sentence with commands in it, for code that does not know its cluster. [Target.Sprint] prints it.
type Text struct {
	format string
	args   []any
}

// Textf returns a sentence. An argument may be a [Command] or another [Text], for the verb %s.
func Textf(format string, args ...any) Text { return Text{format, args} }

// Sprint returns a sentence whose commands act on this target.
func (t Target) Sprint(text Text) string { return t.Sprintf(text.format, text.args...) }

// Sprintf is like [fmt.Sprintf], but prints each [Command] and [Text] among the arguments for this target.
func (t Target) Sprintf(format string, args ...any) string {
	return fmt.Sprintf(format, t.printAll(args)...)
}

// Errorf is like [fmt.Errorf], but prints each [Command] and [Text] among the arguments for this target.
func (t Target) Errorf(format string, args ...any) error {
	return fmt.Errorf(format, t.printAll(args)...)
}

func (t Target) printAll(args []any) []any {
	printed := slices.Clone(args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case Command:
			printed[i] = t.Print(arg)
		case Text:
			printed[i] = t.Sprint(arg)
		}
	}
	return printed
}
