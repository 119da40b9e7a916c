package instance

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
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
	if _, err := os.Lstat(renamed.s.StateDir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the empty directory is left: %v", err)
	}
}

// openOnHost returns an instance that has its name and its state directory from the host's name.
func openOnHost(t *testing.T, cfg Config, host string) *Node {
	t.Helper()
	sets := slices.DeleteFunc(cfg.Set, func(set string) bool {
		return strings.HasPrefix(set, "failover.name=") || strings.HasPrefix(set, "failover.state.dir=")
	})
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

// TestStateThatIsLeftBehindIsReported: a rename raises no alarm, but a start beside a directory that is not used does.
func TestStateThatIsLeftBehindIsReported(t *testing.T) {
	c := newCluster(t)
	lead := func(host string, set ...string) (dir, loss string) {
		n := openOnHost(t, c.config(host, set...), host)
		ctx, stop := context.WithCancel(t.Context())
		events, ended := n.Subscribe(ctx), make(chan error)
		go func() { ended <- n.Run(ctx) }()
		for e := range events {
			if e.Type == election.EventOpened.String() {
				stop()
			}
		}
		stop()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		return n.s.StateDir, n.loss.Text()
	}
	lead("old")
	dir, loss := lead("new")
	if strings.Contains(loss, "left behind") {
		t.Errorf("after a rename: %s", loss)
	}
	if err := os.Rename(dir, dir+".bak"); err != nil {
		t.Fatal(err)
	}
	if _, loss = lead("newer"); !strings.Contains(loss, "left behind in "+dir+".bak") {
		t.Errorf("beside a directory that is not used: %q", loss)
	}

	c = newCluster(t)
	dir, _ = lead("old", "failover.cache.persist=false")
	if err := os.Rename(dir, dir+".bak"); err != nil {
		t.Fatal(err)
	}
	if _, loss = lead("new", "failover.cache.persist=false"); strings.Contains(loss, "left behind") {
		t.Errorf("with a cache that is not kept on disk: %s", loss)
	}
}
