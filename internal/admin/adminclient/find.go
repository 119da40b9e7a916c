package adminclient

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// socketSuffix is the end of each socket's file name.
const socketSuffix = ".sock"

// socketPath returns the path of an instance's socket. Under dir there is a folder for each cluster,
// with a socket for each instance.
func socketPath(dir, cluster, name string) string {
	return filepath.Join(dir, cluster, name+socketSuffix)
}

// Found describes one live instance on this machine.
type Found struct {
	Cluster, Name, Path string
}

// Find returns the only live instance on this machine whose socket is under dir. An empty cluster or
// name matches all. Find removes sockets of dead instances. If there is no instance, the error has
// KindNotReached. If there are several, it has KindAmbiguous and contains their names.
func Find(dir, cluster, name string) (Found, error) {
	all, err := FindAll(dir, cluster, name)
	if err != nil {
		return Found{}, err
	}
	if len(all) == 1 {
		return all[0], nil
	}
	if len(all) > 1 {
		return Found{}, &admin.Error{Kind: admin.KindAmbiguous,
			Detail: fmt.Sprintf("%d instances answer here: %s", len(all), namesOf(all)),
			Mend:   "choose one with --instance NAME, and --cluster CLUSTER if two have that name"}
	}

	mend := "start one with `interlok-ha run`, or give its --socket PATH"
	if others, err := FindAll(dir, "", ""); err == nil && len(others) > 0 {
		mend = "these instances run here: " + namesOf(others)
	}
	place := socketPath(dir, cmp.Or(cluster, "*"), cmp.Or(name, "*"))
	return Found{}, &admin.Error{
		Kind:   admin.KindNotReached,
		Detail: "no instance runs here: none answers on " + place,
		Mend:   mend,
	}
}

func namesOf(all []Found) string {
	names := make([]string, len(all))
	for i, f := range all {
		names[i] = f.Cluster + "/" + f.Name
	}
	return strings.Join(names, ", ")
}

// FindAll returns all live instances whose socket is under dir, sorted by cluster and name. An empty cluster
// or name matches all.
func FindAll(dir, cluster, name string) ([]Found, error) {
	clusters, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, notReached(err)
	}

	var all []Found
	var closed error
	for _, c := range clusters {
		if !c.IsDir() || (cluster != "" && c.Name() != cluster) {
			continue
		}
		files, err := os.ReadDir(filepath.Join(dir, c.Name()))
		if err != nil {
			if errors.Is(err, fs.ErrPermission) { // the folder belongs to another user
				closed = notReached(err)
			}
			continue
		}

		for _, f := range files {
			n, ok := strings.CutSuffix(f.Name(), socketSuffix)
			isSocket := ok && f.Type()&fs.ModeSocket != 0
			if !isSocket || (name != "" && n != name) {
				continue
			}
			if path := socketPath(dir, c.Name(), n); checkAlive(path) {
				all = append(all, Found{Cluster: c.Name(), Name: n, Path: path})
			}
		}
	}

	if len(all) > 0 {
		closed = nil
	}
	return all, closed
}

// fresh is how long a new socket file is protected from removal. Its instance may have created it and not be
// listening yet.
const fresh = 2 * time.Second

// checkAlive reports whether an instance listens on the socket at path. As a side effect, it removes the
// socket file if the instance is certainly dead.
func checkAlive(path string) bool {
	alive, err := admin.IsListening(path)
	if err != nil || alive {
		return alive
	}
	if info, err := os.Lstat(path); err == nil && time.Since(info.ModTime()) > fresh {
		os.Remove(path)
	}
	return false
}

func notReached(err error) error {
	return &admin.Error{Kind: admin.KindNotReached, Detail: fmt.Sprintf("look for instances: %v", err), Err: err}
}
