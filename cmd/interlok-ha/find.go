package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/host/userdir"
)

// This file finds the sockets of the instances on this machine.

const (
	systemSockets = "/run/interlok-ha" // system services have their sockets in this folder
	loginFolders  = "/run/user/"       // the XDG_RUNTIME_DIR of a login is in this folder
)

// socketRoot returns the folder that holds the sockets of all clusters; see userdir.SocketRoot.
func (a *app) socketRoot(cluster string) string {
	return userdir.SocketRoot(a.environ, os.Geteuid(), os.TempDir(), func(dir string) bool {
		// The cluster's subfolder is enough, because the unit interlok-ha@.service may write only there.
		return userdir.CanCreate(dir) || userdir.CanCreate(userdir.SocketDir(dir, cluster))
	})
}

// clientRoot returns the folder in which to look first for running instances. It prefers the current user's socket
// folder, and falls back to /run/interlok-ha, where system services have their sockets.
func (a *app) clientRoot() string {
	if dir := a.getenv("XDG_RUNTIME_DIR"); dir != "" && !strings.HasPrefix(dir, loginFolders) {
		return a.socketRoot("")
	}
	return firstInUse(a.socketRoot(""), systemSockets)
}

// firstInUse returns the first of roots that contains the socket of a live instance, or roots[0] if none
// does. An unreadable folder counts as in use, because another user's instances may be running there.
func firstInUse(roots ...string) string {
	for _, root := range roots {
		found, err := adminclient.FindAll(root, "", "")
		if len(found) > 0 || errors.Is(err, fs.ErrPermission) {
			return root
		}
	}
	return roots[0]
}

// find returns the only instance with the given cluster and name. Each may be empty, and then matches all.
func (a *app) find(cluster, name string) (adminclient.Found, error) {
	found, err := findUnder(a.clientRoot(), cluster, name)
	if admin.KindOf(err) != admin.KindNotReached {
		return found, err
	}

	// No instance was found in the usual folder, so the folders of the user's other sessions are searched. If this
	// machine is set up for a cluster, only an instance of that cluster counts there. Otherwise, while the real
	// instance is stopped, one that somebody has started as a trial would answer the cluster's scripts.
	if first, isSetUp := setup.FirstCluster("/"); isSetUp && cluster == "" {
		if first == "" {
			return found, err
		}
		cluster = first
	}

	root := a.otherRootWith(cluster, name)
	if root == "" {
		return found, err
	}
	return adminclient.Find(root, cluster, name)
}

// findUnder is like adminclient.Find. A machine can run several clusters as system services. If no cluster is named,
// findUnder picks the one that was set up first, and returns an error if only later ones are running.
func findUnder(root, cluster, name string) (adminclient.Found, error) {
	if cluster == "" && root == systemSockets {
		running, _ := adminclient.FindAll(root, "", name) // Find reports the error
		meant := setup.OfFirstCluster("/", running)

		switch {
		case len(meant) == 1:
			return meant[0], nil
		case len(meant) == 0 && len(running) > 0 && name == "":
			return adminclient.Found{}, setup.NotRunning(running[0].Cluster)
		}
	}

	found, err := adminclient.Find(root, cluster, name)
	if e, ok := errors.AsType[*admin.Error](err); ok && errors.Is(err, fs.ErrPermission) {
		e.Mend = "instances of another user may run here: run this as that user, or as root"
	}
	return found, err
}

// instancesWith returns the instances below root that may have been started with the given settings.
func instancesWith(root string, s *config.Settings) ([]adminclient.Found, error) {
	found, err := adminclient.FindAll(root, s.Cluster, s.Name)
	if len(found) == 0 && s.Shown("failover.name").Origin == "default" { // the instance may have been given --name
		return adminclient.FindAll(root, s.Cluster, "")
	}
	return found, err
}

// findWith returns the instances below root that may have been started with the given settings. A login and a cron job
// of the same user keep their sockets in different folders, so if root has no such instance, the other folder is
// searched too.
func (a *app) findWith(root string, s *config.Settings) ([]adminclient.Found, error) {
	found, err := instancesWith(root, s)
	if len(found) > 0 || err != nil {
		return found, err
	}

	other := a.otherRootWith(s.Cluster, "")
	if other == "" {
		return nil, nil
	}
	return instancesWith(other, s)
}

// otherRootWith looks for an instance that the user has started in another kind of session, such as a cron job instead
// of a login, which keeps its sockets in another folder. It returns the first such folder with a matching instance, or
// "". It skips a folder that another user could have tampered with, by the same rules that an instance applies to the
// folder of its socket.
func (a *app) otherRootWith(cluster, name string) string {
	isExposed := func(f adminclient.Found) bool { return !isOwnFolder(filepath.Dir(f.Path), 0o077) }

	for _, root := range otherRoots(a.getenv("XDG_RUNTIME_DIR"), os.Geteuid(), os.TempDir()) {
		if !isOwnFolder(root, 0o002) {
			continue
		}

		found, _ := adminclient.FindAll(root, cluster, name) // the caller reports the result of its first search
		if len(found) > 0 && !slices.ContainsFunc(found, isExposed) {
			return root
		}
	}
	return ""
}

// otherRoots returns the folders that have a user's sockets if the instances were started in another kind of session
// than the present one. The folder depends on XDG_RUNTIME_DIR, which a login has and a cron job lacks. If the user has
// set that variable to a folder of their own, there are no others.
func otherRoots(runtimeDir string, uid int, tempDir string) []string {
	rootOf := func(runtimeDir, tempDir string) string {
		environ := []string{"XDG_RUNTIME_DIR=" + runtimeDir}
		return userdir.SocketRoot(environ, uid, tempDir, func(string) bool { return false })
	}

	switch {
	case runtimeDir == "":
		return []string{rootOf(loginFolders+strconv.Itoa(uid), tempDir)}
	case strings.HasPrefix(runtimeDir, loginFolders): // the TMPDIR of a login may be unset in a cron job
		return slices.Compact([]string{rootOf("", tempDir), rootOf("", "/tmp")})
	}
	return nil
}

// isOwnFolder reports whether dir is a folder of the current user, is no symbolic link, and has none of the forbidden
// permissions.
func isOwnFolder(dir string, forbidden fs.FileMode) bool {
	info, err := os.Lstat(dir)
	if err != nil || !info.IsDir() {
		return false
	}

	owner, _, known := smallfile.Owner(info)
	return known && owner == os.Geteuid() && smallfile.UntrustedMode(info)&forbidden == 0
}
