package inspect

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// madeCacheFile returns the bytes of a cache.copy with 152 entries.
func madeCacheFile(t *testing.T) []byte {
	backup, err := os.ReadFile(writeBackup(t))
	must(t, err)
	reader, err := cache.NewBackupReader(bytes.NewReader(backup))
	must(t, err)

	dir := t.TempDir()
	must(t, reader.Restore(cache.Config{Cluster: "file", Dir: dir}, 2))
	file, err := os.ReadFile(filepath.Join(dir, "cache.copy"))
	must(t, err)
	return file
}

// emptyCluster returns the client of an instance that accepts each imported line.
func emptyCluster(t *testing.T) *admin.Client {
	socket := filepath.Join(system.SocketDir(t), "s")
	listener, err := net.Listen("unix", socket)
	must(t, err)

	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		lines, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(w, `{"written":%d}`, bytes.Count(lines, []byte("\n")))
	}))
	must(t, s.Listener.Close())
	s.Listener = listener
	s.Start()
	t.Cleanup(s.Close)
	return admin.NewClient(socket)
}

func TestImportAcceptsAnEarlyEndButWritesNothingAfterAReadError(t *testing.T) {
	file := madeCacheFile(t)
	client := emptyCluster(t)
	failure := &fs.PathError{Op: "read", Path: "/dev/stdin", Err: syscall.EIO}

	for _, tt := range []struct {
		size    int
		end     error
		written int
		says    string
	}{
		{len(file) - 1, io.EOF, 152, "<nil>"},
		{len(file) - 1, failure, 0, "input/output error (152 changes found before this error); nothing was imported"},
		{20, failure, 0, "input/output error (0 changes found before this error); nothing was imported"},
	} {
		i := importer{client: client}
		err := i.readAside(t.Context(), io.MultiReader(bytes.NewReader(file[:tt.size]), iotest.ErrReader(tt.end)))
		if i.written != tt.written || !strings.Contains(fmt.Sprint(err), tt.says) {
			t.Errorf("%v after %d bytes gives %d entries and %v, want %d and %q",
				tt.end, tt.size, i.written, err, tt.written, tt.says)
		}
	}
}

func TestImportOfADamagedFileWritesTheRestAndNamesTheOutdatedEntry(t *testing.T) {
	dir := t.TempDir()
	bind := netip.MustParseAddrPort("127.0.0.1:0")
	c, err := cache.Open(cache.Config{Cluster: "file", Name: "a", Bind: bind, Dir: dir})
	must(t, err)

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(ctx) })
	t.Cleanup(running.Wait)

	must(t, c.Promote(cache.Reign{Epoch: 1, Instance: c.Instance()}))
	n, err := c.Named(cache.DefaultName)
	must(t, err)

	// Each step waits for the disk, and so gets a frame of its own.
	value := strings.Repeat("payload", 300)
	for _, step := range []string{"received", "CHARGED", "shipped"} {
		value += step
		at, err := n.Write(ctx, "o-1", []byte(value), true)
		must(t, err)
		must(t, c.HeldOrAlone(ctx, at))
	}
	must(t, n.Put(ctx, "later", []byte("v")))
	stop()
	running.Wait()

	file, err := os.ReadFile(filepath.Join(dir, "cache.copy"))
	must(t, err)
	damaged := bytes.Replace(file, []byte("CHARGED"), []byte("damaged"), 1)

	i := importer{client: emptyCluster(t)}
	err = i.readAside(t.Context(), bytes.NewReader(damaged))
	if i.written != 2 || !strings.Contains(fmt.Sprint(err), `lost the latest version of "o-1"`) {
		t.Errorf("the import writes %d entries and returns %v, want 2 and the key o-1", i.written, err)
	}
}
