package inspect

import (
	"bytes"
	"context"
	"encoding/json"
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

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/mirror"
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
func emptyCluster(t *testing.T) *adminclient.Client { return clusterWith(t, admin.CacheStats{}, nil) }

// clusterWith is like emptyCluster, but the instance reports that log, and has that entry under each key.
func clusterWith(t *testing.T, log admin.CacheStats, entry any) *adminclient.Client {
	socket := filepath.Join(system.SocketDir(t), "s")
	listener, err := net.Listen("unix", socket)
	must(t, err)

	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Query().Has("terms"):
			_ = json.NewEncoder(w).Encode(log)
		case r.Method == http.MethodGet:
			_ = json.NewEncoder(w).Encode(entry)
		default:
			lines, _ := io.ReadAll(r.Body)
			_, _ = fmt.Fprintf(w, `{"written":%d}`, bytes.Count(lines, []byte("\n")))
		}
	}))
	must(t, s.Listener.Close())
	s.Listener = listener
	s.Start()
	t.Cleanup(s.Close)
	return adminclient.New(socket)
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

// fileOfSteps returns a cache.copy in which an entry in flight takes each of the values, each in a frame of its own. It
// also returns the log of a cluster that has only the first value.
func fileOfSteps(t *testing.T, key string, values ...[]byte) (file []byte, log admin.CacheStats) {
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

	for i, value := range values {
		at, err := n.Write(ctx, key, value, true)
		must(t, err)
		must(t, c.HeldOrAlone(ctx, at))
		if i == 0 {
			log = admin.CacheStats{Terms: c.Internal().Terms(), Seq: at.N}
		}
	}
	stop()
	running.Wait()

	file, err = os.ReadFile(filepath.Join(dir, "cache.copy"))
	must(t, err)
	return file, log
}

func TestImportOfADamagedFileWritesTheRestAndNamesTheOutdatedEntry(t *testing.T) {
	payload := strings.Repeat("payload", 300)
	file, _ := fileOfSteps(t, "o-1", []byte(payload), []byte(payload+"CHARGED"), []byte(payload+"CHARGED, shipped"))
	damaged := bytes.Replace(file, []byte("CHARGED"), []byte("damaged"), 1)

	i := importer{client: emptyCluster(t)}
	err := i.readAside(t.Context(), bytes.NewReader(damaged))
	if i.written != 1 || !strings.Contains(fmt.Sprint(err), `lost the latest version of "o-1"`) {
		t.Errorf("the import writes %d entries and returns %v, want 1 and the key o-1", i.written, err)
	}
}

func TestImportNamesARunThatIsFurtherInTheFile(t *testing.T) {
	const key = codec.RunPrefix + "job/1"
	runAt := func(step string) []byte {
		m := mirror.Message{ID: key, State: mirror.InFlight, Payload: []byte(codec.FlowMark + "1}" + step)}
		value, err := m.MarshalBinary()
		must(t, err)
		return value
	}

	file, log := fileOfSteps(t, key, runAt("charged"), runAt("shipped"))
	entry := map[string]any{"seq": log.Seq, "value": runAt("charged"), "encoding": "base64"}

	i := importer{client: clusterWith(t, log, entry)}
	err := i.readAside(t.Context(), bytes.NewReader(file))
	if !strings.Contains(fmt.Sprint(err), `keeps an earlier version of "flow/job/1"`) {
		t.Errorf("the import returns %v, want an error that names the run", err)
	}
}

func TestImportOfUTF16NamesTheEncoding(t *testing.T) {
	for name, file := range map[string]string{
		"little endian": "\xff\xfe{\x00}\x00\r\x00\n\x00",
		"big endian":    "\xfe\xff\x00{\x00}\x00\n",
		"no mark":       "{\x00}\x00\n\x00",
	} {
		i := importer{client: emptyCluster(t)}
		err := i.readExport(t.Context(), strings.NewReader(file))
		if want := "line 1: the file has NUL bytes or is UTF-16"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: the error is %v, want %q", name, err, want)
		}
	}
}
