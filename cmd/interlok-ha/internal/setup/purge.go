package setup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/clone"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// stateFile matches the names that an instance writes in its state directory. The user may keep other files there.
var stateFile = regexp.MustCompile(`^\.?((state|later|progress)\.[01]|cache\.(copy|lock|next|aside(\.\d+)?)|` +
	`committed|founder|history|home|intact|jobs|left|left\.last|loan|lock|lost|members|node|profile|relied|` +
	`restored|restoring|token|try|witness)((\.\d+)?\.new)?$`)

// purge deletes the state, the command line, the key and the settings that init or join has made for this cluster. The
// settings go last, because a second run after an error needs them to find the rest. Without --purge it only tells the
// user how to do this later.
func (l *Leave) purge(context.Context) error {
	if l.Settings == nil {
		return nil
	}

	if !l.Purge {
		if text, _ := readText(l.File); strings.Contains(text, writtenBy) {
			command := purgeCommand(l.File)
			// A later `leave --purge` finds the instance stopped. If the machine is still a member, that run cannot
			// check that leaving is harmless, so it needs --force.
			if l.standing.member && !wasRemoved(l.Settings) {
				command = command.Then("--force")
			}
			addSentence(&l.result.Next, "to delete settings, key and state: %s", shell.Plain(command))
		}
		return nil
	}

	if err := errors.Join(l.purgeState(), l.purgeCommandLine()); err != nil {
		return err
	}

	dir := filepath.Dir(l.File)
	paths := []string{filepath.Join(dir, KeyFile), l.File}
	if key := l.Settings.KeyFile(); key != paths[0] {
		paths = paths[1:]
		addSentence(&l.result.Notes, "the key stays, because it is not in the file that init or join wrote")
	} else if record := clone.RecordFile(key); exists(record) {
		paths = append([]string{record}, paths...)
	}

	for _, path := range paths {
		if err := os.Remove(path); err != nil {
			return err
		}
		l.result.Changed = append(l.result.Changed, path)
	}

	if filepath.Dir(dir) == SystemDir {
		removeEmptyDir(dir)
		l.unmarkLeft()
	}
	return nil
}

// isOfOtherCluster reports whether the settings name a state directory that has the id of another cluster.
func isOfOtherCluster(s *config.Settings) bool {
	home, _ := readText(filepath.Join(s.StateDir, "home")) // a directory without the file has no id
	id, _, _ := strings.Cut(home, "\n")
	return id != "" && s.ClusterID != "" && id != s.ClusterID
}

// purgeState deletes the instance's files in the state directory, and the directory too if it is the default one and
// empty. Files of the user, and the state of another cluster, stay.
func (l *Leave) purgeState() error {
	dir := l.Settings.StateDir
	if isOfOtherCluster(l.Settings) {
		addSentence(&l.result.Notes, "%s stays, because it belongs to another cluster", dir)
		return nil
	}

	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	var kept []string
	for _, e := range entries {
		if !stateFile.MatchString(e.Name()) {
			kept = append(kept, e.Name())
		} else if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}

	if len(kept) < len(entries) {
		l.result.Changed = append(l.result.Changed, dir)
	}
	if len(kept) > 0 {
		addSentence(&l.result.Notes, "these files stay in %s, because they are no state: %s", dir, shell.Words(kept...))
	}

	if l.Settings.Shown(keyStateDir).Origin != "default" {
		return nil
	}
	err = statedir.Unlink(dir)
	removeEmptyDir(dir)
	removeEmptyDir(filepath.Dir(dir))
	return err
}

// removeEmptyDir removes a directory that has no files. A symbolic link to one is the user's, and stays.
func removeEmptyDir(dir string) {
	if info, err := os.Lstat(dir); err == nil && info.IsDir() {
		_ = os.Remove(dir)
	}
}

// purgeCommandLine removes the command from the package's file of arguments, and keeps the other lines.
func (l *Leave) purgeCommandLine() error {
	if l.Service["Id"] != Service {
		return nil
	}

	text, err := readText(argsFile)
	at := argsPattern.FindStringIndex(text)
	if at == nil {
		return err
	}

	if _, ok := parseArgsLine(text[at[0]:at[1]]); !ok {
		addSentence(&l.result.Notes, "the ARGS in %s stay, because they were written by hand", argsFile)
		return nil
	}

	l.result.Changed = append(l.result.Changed, argsFile)
	// Writing in place keeps the mode of the file, which may have the user's secrets.
	return os.WriteFile(argsFile, []byte(text[:at[0]]+strings.TrimPrefix(text[at[1]:], "\n")), 0o600)
}
