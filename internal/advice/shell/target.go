package shell

import (
	"fmt"
	"path/filepath"
	"slices"
)

// program is the name of our program, and of the service that runs a machine's first cluster.
const program = "interlok-ha"

// Target is the cluster on which printed commands act. The zero value is a machine's first cluster, which needs no
// flags.
type Target struct {
	Cluster string // the value of --cluster, or empty to omit that flag
	File    string // the absolute path of the settings, or empty if they have no file that is known
}

// Print returns the text of a command that acts on this target. A command that names its cluster already is left alone.
func (t Target) Print(c Command) string {
	var aimed Command
	switch isLater := t != (Target{}); {
	case c.aim == byService:
		aimed = aimed.Then("", t.service())
	case c.aim == byCluster && t.Cluster != "" && !c.hasFlag("--cluster"):
		aimed = aimed.Then("--cluster", t.Cluster)
	case c.aim == byDir && isLater && !c.hasFlag("--dir"):
		aimed = aimed.Then("--dir", t.dir())
	case c.aim == byInstance && isLater && !c.hasFlag("--instance"):
		aimed = aimed.Then("--instance", t.service()+".service")
	case c.aim == byFile && t.File != "" && c.tail == "":
		aimed = aimed.Then("", t.File)
	case c.aim == byFile && isLater && c.tail == "":
		aimed = aimed.Then("--cluster", t.Cluster)
	}
	return c.head + aimed.tail + c.tail
}

// NamesCluster reports whether [Target.Print] may have added this word to aim a subcommand.
func NamesCluster(word string) bool {
	isFlag := word == "--cluster" || word == "--dir" || word == "--instance"
	return isFlag || isInSubfolder(word)
}

// Plain returns the text of a command that is the same for all clusters, such as one about a unit of the user.
func Plain(c Command) string { return Target{}.Print(c) }

// dir returns the folder for init, join and leave. They only know files with the name SettingsFile, so the folder of
// any other file would mean another cluster, or none. Such a target gets the folder that the package has for its name.
func (t Target) dir() string {
	if filepath.Base(t.File) == SettingsFile {
		return filepath.Dir(t.File)
	}
	return filepath.Join(SystemDir, t.Cluster)
}

// service returns the name of the systemd service that runs the instance, without its suffix.
func (t Target) service() string {
	if t == (Target{}) {
		return program
	}
	if isInSubfolder(t.File) {
		return program + "@" + filepath.Base(filepath.Dir(t.File))
	}
	return program + "@" + t.Cluster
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

// Sprintf is like [fmt.Sprintf], but prints each [Command], [Text] and error among the arguments for this target.
func (t Target) Sprintf(format string, args ...any) string {
	return fmt.Sprintf(format, t.printAll(args)...)
}

// Errorf is like [fmt.Errorf], but prints each [Command], [Text] and error among the arguments for this target.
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
		case error:
			printed[i] = t.Aim(arg)
		}
	}
	return printed
}
