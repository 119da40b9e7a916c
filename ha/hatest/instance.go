package hatest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/internal/rig"
	"github.com/interlok-ha/interlok-ha/instance"
)

// shutdownTime is how long Stop waits for the last HTTP answers, as [ha.Cluster.OnMaster] asks of a program.
const shutdownTime = 5 * time.Second

// Instance is one run of an instance. It has the methods of [ha.Cluster].
type Instance struct {
	*ha.Cluster
	Name string
	// Mux serves the instance's HTTP server, which listens at URL. That is also its ha.Config.Addr.
	Mux *http.ServeMux
	URL string

	t      testing.TB
	server *httptest.Server
	socket string
	crash  func() // ends the instance and its server at once, and may be called again
}

// join starts an instance, but not yet its HTTP server.
func (c *Cluster) join(name string) (_ *Instance, err error) {
	i := &Instance{Name: name, Mux: http.NewServeMux(), t: c.t, socket: filepath.Join(c.dir, name+".sock")}
	i.server = httptest.NewUnstartedServer(i.Mux)
	i.URL = "http://" + i.server.Listener.Addr().String()
	cfg := c.cfg
	cfg.Name, cfg.Addr = name, i.URL
	cfg.Log = cfg.Log.With("instance", name)
	dead, die := context.WithCancel(context.Background())
	ctx := rig.With(context.Background(), instance.Config{
		Environ:    append(slices.Clone(c.environ), "INTERLOK_HA_FAILOVER_STATE_DIR="+filepath.Join(c.dir, name)),
		SocketPath: i.socket,
		Now:        dead.Done(),
		Abort: func(why string) {
			if dead.Err() == nil {
				c.t.Errorf("hatest: outside a test, the program would exit with status 70: %s", why)
			}
		},
	})
	i.crash = sync.OnceFunc(func() {
		die()
		_ = i.server.Config.Close() // unlike the method Close of the server, it does not wait for handlers
		_ = i.server.Listener.Close()
		if i.Cluster != nil {
			<-i.Done()
		}
	})
	if i.Cluster, err = ha.Join(ctx, cfg); err != nil {
		i.crash()
		return nil, err
	}
	return i, nil
}

// Stop ends the instance gracefully, as SIGTERM ends a program: a master first hands over.
func (i *Instance) Stop() {
	i.t.Helper()
	if err := i.Close(); err != nil {
		i.t.Errorf("hatest: stop %s: %v", i.Name, err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTime)
	defer cancel()
	_ = i.server.Config.Shutdown(ctx) // the connections that are still in use are closed next
	i.crash()
}

// Crash ends the instance without a hand-over and without a word to the others, which take over after the lease. Its
// HTTP connections are closed, and the contexts of its jobs and requests end.
//
// Unlike a real crash, it cannot end the program's goroutines, and it loses nothing that was on its way to the disk.
func (i *Instance) Crash() { i.crash() }
