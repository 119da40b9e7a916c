package instance

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
)

// TestRenamedStartFailsOnTheAPI: the host is renamed while its instance runs, and a second start finds the API's port
// taken. It must leave no empty state directory, which the next start would prefer to the real one.
func TestRenamedStartFailsOnTheAPI(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	c := newCluster(t)
	open := func(host string) *Node {
		return openOnHost(t, c.config(host, "failover.admin.listen="+taken.Addr().String()), host)
	}
	old := open("old")
	defer old.close()
	renamed := open("new")
	if err := renamed.Run(t.Context()); err == nil {
		t.Fatal("the instance ran without its port")
	}
	if _, err := os.Lstat(renamed.settings.StateDir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the empty directory is left: %v", err)
	}
}

// openOnHost returns an instance that has its name and its state directory from the host's name.
func openOnHost(t *testing.T, cfg Config, host string) *Node {
	t.Helper()
	cfg.Set = slices.DeleteFunc(cfg.Set, func(set string) bool { return strings.HasPrefix(set, "failover.name=") })
	return openInDefaultDir(t, cfg, host)
}

// openInDefaultDir returns an instance that has the default state directory.
func openInDefaultDir(t *testing.T, cfg Config, host string) *Node {
	t.Helper()
	sets := slices.DeleteFunc(cfg.Set, func(set string) bool { return strings.HasPrefix(set, "failover.state.dir=") })
	s, err := config.Load(config.Source{Environ: cfg.Environ, Sets: sets, Hostname: host})
	if err != nil {
		t.Fatal(err)
	}
	n, err := New(Config{Settings: s, Environ: cfg.Environ, SocketPath: cfg.SocketPath})
	if err != nil {
		t.Fatal(err)
	}
	return n
}
