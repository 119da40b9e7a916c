package setup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// leftFile is a file in SystemDir. A machine can belong to several clusters, and a subcommand without --cluster means
// the first. The file records that the machine has left that first cluster while it still belonged to another.
const leftFile = "first-cluster-left"

const leftText = `# Written by interlok-ha leave. While this file exists, subcommands need --cluster for the other
# clusters of this machine. Delete it once no script of the first cluster calls is-master here.
`

// clusterIn returns failover.cluster as a file of settings has it, or "" if the file lacks it or cannot be read.
func clusterIn(file string) string {
	text, _ := readText(file) // an error leaves it empty
	return shell.ClusterIn(text)
}

// FirstCluster reports whether this machine is or was set up for a first cluster, the one that interlok-ha.service runs
// with the settings in SystemDir. It also returns that cluster's name, or "" if the caller cannot read it. Settings
// that exist but cannot be read count as set up. root is "/", except in tests.
func FirstCluster(root string) (name string, isSetUp bool) {
	dir := filepath.Join(root, SystemDir)
	file := filepath.Join(dir, SettingsFile)
	text, closed := readText(file)

	isEnabled := exists(filepath.Join(root, unitDir, "multi-user.target.wants", Service))
	wasSetUp := strings.Contains(text, writtenBy) || exists(filepath.Join(dir, leftFile))
	return clusterIn(file), closed != nil || isEnabled || wasSetUp
}

// SettingsOf returns the installed file of settings of a cluster, or "" if there is none. An empty name means the first
// cluster. root is "/", except in tests.
func SettingsOf(root, cluster string) string {
	dir := filepath.Join(root, SystemDir)
	first := filepath.Join(dir, SettingsFile)
	name, isSetUp := FirstCluster(root)
	meansFirst := cluster == "" || cluster == name
	if isSetUp && exists(first) && meansFirst {
		return first
	}
	if cluster == "" {
		return ""
	}

	later, _ := filepath.Glob(filepath.Join(dir, "*", SettingsFile)) // fails only for a wrong pattern
	for _, file := range later {
		if clusterIn(file) == cluster {
			return file
		}
	}

	// The caller may not be allowed to read the file, or the service may pass the name as a flag.
	named := filepath.Join(dir, cluster)
	if _, err := os.Stat(filepath.Join(named, SettingsFile)); err == nil || errors.Is(err, fs.ErrPermission) {
		return filepath.Join(named, SettingsFile)
	}
	return ""
}

// OfFirstCluster returns those of the running instances that a subcommand may mean if it names no cluster. A machine
// can belong to several clusters, and such a subcommand means the first, which interlok-ha.service runs. It never means
// a later cluster, even if the first is stopped or was left. If no first cluster was set up, all instances are
// returned.
//
// The caller need not be allowed to read the settings, because a later cluster is also recognised by its folder in
// SystemDir. root is "/", except in tests.
func OfFirstCluster(root string, running []adminclient.Found) []adminclient.Found {
	first, isSetUp := FirstCluster(root)
	if !isSetUp {
		return running
	}

	isOther := func(f adminclient.Found) bool { return f.Cluster != first }
	if named := slices.DeleteFunc(slices.Clone(running), isOther); len(named) > 0 {
		return named
	}
	return slices.DeleteFunc(slices.Clone(running), func(f adminclient.Found) bool {
		return exists(filepath.Join(root, SystemDir, f.Cluster))
	})
}

// NotRunning returns the error for a subcommand without --cluster, which means the first cluster of this machine, when
// only the instance of the cluster other is running.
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

// markLeft records in a file that the machine has left its first cluster, if it still belongs to another. Subcommands
// without --cluster would otherwise address that other cluster. A cron job of the first cluster that calls is-master
// would then get the answer for the wrong one.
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
