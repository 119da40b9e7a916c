package system

import (
	"os"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/host/socketdir"
)

// SocketRoom is the most that a test appends to the folder of its sockets, as in /run/interlok-ha/CLUSTER/NAME.sock.
const SocketRoom = 50

// SocketDir returns an empty folder for Unix sockets, which is closed to other users and removed when the test ends.
// The path of t.TempDir can be too long for a socket, because it contains TMPDIR and the name of the test.
func SocketDir(t testing.TB) string {
	t.Helper()

	dir, err := socketdir.Make("ilha", SocketRoom)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // a process that is still ending may write to it
	return dir
}
