package setup

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
)

// leftFile in SystemDir records that the machine has left its first cluster while it had another.
const leftFile = "first-cluster-left"

const leftText = `# Written by interlok-ha leave. While this file exists, subcommands need --cluster for the other
# clusters of this machine. Delete it once no script of the first cluster calls is-master here.
`

var clusterLine = regexp.MustCompile(`(?m)^[ \t]*failover\.cluster[ \t=:]+(\S+)`)

// clusterIn returns failover.cluster as a file of settings has it, or "" if the file lacks it or cannot be read.
func clusterIn(file string) string {
	text, _ := readText(file) // an error leaves it empty
	if line := clusterLine.FindStringSubmatch(text); line != nil {
		return line[1]
	}
	return ""
}

// FirstCluster reports whether the service of the package is or was set up, and returns the name of its cluster. The
// name is "" if the caller cannot read it. root is "/", except in tests.
func FirstCluster(root string) (name string, isSetUp bool) {
	dir := filepath.Join(root, SystemDir)
	file := filepath.Join(dir, SettingsFile)
	text, closed := readText(file)

	isEnabled := exists(filepath.Join(root, unitDir, "multi-user.target.wants", Service))
	wasSetUp := strings.Contains(text, writtenBy) || exists(filepath.Join(dir, leftFile))
	return clusterIn(file), closed != nil || isEnabled || wasSetUp
}

// OfFirstCluster returns those of the running instances that a subcommand may mean if it names no cluster. If the
// service of the package is set up, that is never the instance of a later cluster, even if the first is stopped or was
// left. The caller need not be allowed to read the settings. root is "/", except in tests.
func OfFirstCluster(root string, running []admin.Found) []admin.Found {
	first, isSetUp := FirstCluster(root)
	if !isSetUp {
		return running
	}

	isOther := func(f admin.Found) bool { return f.Cluster != first }
	if named := slices.DeleteFunc(slices.Clone(running), isOther); len(named) > 0 {
		return named
	}
	return slices.DeleteFunc(slices.Clone(running), func(f admin.Found) bool {
		return exists(filepath.Join(root, SystemDir, f.Cluster))
	})
}

// NotRunning returns the error for a subcommand that means the first cluster, while only another one runs.
func NotRunning(other string) error {
	e := &admin.Error{Kind: admin.KindNotReached, Mend: "address the other cluster with --cluster " + other}
	if exists(filepath.Join(SystemDir, leftFile)) && !exists(filepath.Join(SystemDir, SettingsFile)) {
		e.Detail = "this machine has left its first cluster"
	} else {
		e.Detail = "the instance of " + Service + " does not run"
		e.Mend = "start it, or " + e.Mend
	}
	return e
}

func hasLaterCluster() bool {
	found, _ := filepath.Glob(filepath.Join(SystemDir, "*", SettingsFile)) // fails only for a wrong pattern
	return len(found) > 0
}

// markLeft records in a file that the machine has left its first cluster. Otherwise a later cluster would answer the
// scripts of the first, such as cron jobs that call is-master.
func (l *Leave) markLeft(context.Context) error {
	path := filepath.Join(SystemDir, leftFile)
	isFirst := l.Settings != nil && ServiceOf(l.File) == Service
	if !isFirst || !hasLaterCluster() || exists(path) {
		return nil
	}

	if err := (file{path: path, text: leftText}).write(); err != nil {
		return err
	}
	l.result.Changed = append(l.result.Changed, path)
	addSentence(&l.result.Notes, "subcommands still need --cluster for the other clusters of this machine")
	return nil
}

// unmarkLeft removes the record that the machine has left its first cluster, once it has no other cluster either.
func (l *Leave) unmarkLeft() {
	if path := filepath.Join(SystemDir, leftFile); !hasLaterCluster() && os.Remove(path) == nil {
		l.result.Changed = append(l.result.Changed, path)
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
