//go:build unix

package folder

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// These bits of a mode give the group, or all other users, full access to a folder.
const (
	groupAccess  = 0o070
	othersAccess = 0o007
)

// rights says who may use a file or a folder. Users and groups are numbers, because those count on a shared folder.
type rights struct{ owner, group, mode uint32 }

func rightsOf(path string) (rights, error) {
	info, err := os.Stat(path)
	if err != nil {
		return rights{}, err
	}

	stat := info.Sys().(*syscall.Stat_t)
	mode := uint32(stat.Mode) & 0o7777 //nolint:unconvert // The type differs between systems.
	return rights{owner: stat.Uid, group: stat.Gid, mode: mode}, nil
}

func (r rights) String() string {
	return fmt.Sprintf("the owner %d, the group %d and the mode %04o", r.owner, r.group, r.mode)
}

// admits reports whether the members of a group have full access to the folder.
func (r rights) admits(group uint32) bool {
	if r.group == group {
		return r.mode&groupAccess == groupAccess
	}
	return r.mode&othersAccess == othersAccess
}

// explainRefusal adds the owner, the mode and the remedy to an error that refuses access. Other errors stay unchanged.
func explainRefusal(err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}

	// If a path cannot be described, a folder above it has refused the search or the creation.
	for path := refusedPath(err); filepath.IsAbs(path) && path != "/"; path = filepath.Dir(path) {
		if found, statErr := rightsOf(path); statErr == nil {
			// The failed call comes last, because the status cuts a long text.
			return fmt.Errorf("%s has %v, and refuses the user %d; open it to a group of all masters with chgrp and "+
				"chmod, and set UMask=0007 (docs/folder.md#run-it-on-servers): %w", path, found, os.Geteuid(), err)
		}
	}
	return err
}

// refusedPath returns the path whose rights a failed call has needed, or "".
func refusedPath(err error) string {
	if rename, ok := errors.AsType[*os.LinkError](err); ok {
		if target := filepath.Dir(rename.New); unix.Access(target, unix.W_OK|unix.X_OK) != nil {
			return target
		}
		return filepath.Dir(rename.Old)
	}

	call, ok := errors.AsType[*fs.PathError](err)
	switch {
	case !ok:
		return ""
	case call.Op == "remove":
		return filepath.Dir(call.Path)
	}
	return call.Path
}

// checkGroup returns an error if a group may write to dir or to its folder "in", but not to the folders of Consume.
// A master with another user id could not continue then, and a sender could not correct a file.
func checkGroup(dir string) error {
	for _, path := range []string{dir, filepath.Join(dir, inFolder)} {
		shared, err := rightsOf(path)
		if err != nil || !shared.admits(shared.group) {
			continue
		}

		if obstacle := findPrivateFolder(dir, shared.group); obstacle != "" {
			return fmt.Errorf("%s; run chgrp -R with a group of all masters and chmod -R g+rwX on %s, "+
				"run chmod g+s on it and its folders, and set UMask=0007 for this program", obstacle, dir)
		}
		break
	}
	return nil
}

// findPrivateFolder describes a present or future folder of Consume that does not admit a group, or returns "".
func findPrivateFolder(dir string, group uint32) string {
	for _, name := range []string{workFolder, doneFolder, errorFolder} {
		if found, err := rightsOf(filepath.Join(dir, name)); err == nil && !found.admits(group) {
			return fmt.Sprintf("%s has %v", filepath.Join(dir, name), found)
		}
	}

	// The rights of a new folder depend on the umask, on ACLs and on the file server, so only a trial shows them.
	trial := filepath.Join(dir, ".interlok-"+rand.Text())
	if os.Mkdir(trial, 0o777) != nil {
		return ""
	}
	defer os.Remove(trial)

	if found, err := rightsOf(trial); err == nil && !found.admits(group) {
		return fmt.Sprintf("new folders get %v", found)
	}
	return ""
}
