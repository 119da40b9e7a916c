// Package userdir finds the folders in which a user's instances may create files, such as their sockets.
package userdir

import (
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// Lookup returns the value of a variable in an environment like that of os.Environ, or "". If a name is there
// several times, the last one counts.
func Lookup(environ []string, name string) string {
	for _, entry := range slices.Backward(environ) {
		if n, v, ok := strings.Cut(entry, "="); ok && n == name {
			return v
		}
	}
	return ""
}

const (
	systemSockets  = "/run/interlok-ha" // the folder for the sockets of system services
	userTempPrefix = "interlok-ha-"     // begins the name of a user's folder in the temporary directory
)

// Temp returns the folder of a user in the temporary directory.
func Temp(uid int, tempDir string) string {
	return filepath.Join(tempDir, userTempPrefix+strconv.Itoa(uid))
}

// SocketRoot returns the top folder for the instances' Unix sockets, with one subfolder per cluster. In order
// of preference it is $XDG_RUNTIME_DIR/interlok-ha, /run/interlok-ha, or interlok-ha-UID in tempDir.
//
// Anyone can create folders in tempDir, so callers must check that the folder belongs to the user and has
// mode 0700.
func SocketRoot(environ []string, uid int, tempDir string, canCreate func(dir string) bool) string {
	if dir := Lookup(environ, "XDG_RUNTIME_DIR"); dir != "" {
		return filepath.Join(dir, "interlok-ha")
	}
	if canCreate(systemSockets) {
		return systemSockets
	}
	return Temp(uid, tempDir)
}

// SocketDir returns the folder for the sockets of a cluster.
func SocketDir(root, cluster string) string { return filepath.Join(root, cluster) }

// SocketPath returns the path of an instance's socket, or an error if it is too long for the
// system.
func SocketPath(root, cluster, name string) (string, error) {
	path := filepath.Join(SocketDir(root, cluster), name+".sock")
	most := 107 // bytes of a Unix socket's path, without the final NUL
	if runtime.GOOS != "linux" && runtime.GOOS != "windows" {
		most = 103
	}
	if len(path) > most {
		return "", fmt.Errorf("the socket path %s is too long (%d bytes, the limit is %d); %s",
			path, len(path), most, shorterSocket(root, most))
	}
	return path, nil
}

// shorterSocket says how to get a socket's path under root down to the given number of bytes.
func shorterSocket(root string, most int) string {
	const names = "choose a shorter failover.name or failover.cluster"
	if root == systemSockets {
		return names
	}

	variable := "XDG_RUNTIME_DIR"
	if strings.HasPrefix(filepath.Base(root), userTempPrefix) {
		variable = "TMPDIR or XDG_RUNTIME_DIR"
	}
	folder := "set " + variable + " to a shorter folder, also for the subcommands that look for this instance"

	if len(root+"/c/n.sock") > most { // even the shortest names do not fit
		return folder
	}
	return names + ", or " + folder
}
