package flowserver

import (
	"net"
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowline"
)

const (
	// maxStreams leaves connections of the listener for other requests, such as one to hand mastership over.
	maxStreams = 384
	// crowdedStreams is the number of open streams above which waits are cut short. Each waiting Python thread has a
	// stream of its own, so waits could otherwise leave no stream for the reports of the awaited runs.
	crowdedStreams = 256
)

func (cfg *Config) isCrowded() bool {
	return cfg.upgrades != nil && cfg.upgrades.Taken() > crowdedStreams
}

// withUpgrade returns a handler that turns a connection into a stream if the request asks for that. It passes other
// requests to h.
func (cfg *Config) withUpgrade(h apihttp.Handler) apihttp.Handler {
	cfg.upgrades = apihttp.NewSemaphore(maxStreams, admin.KindBusy)
	upgrade := cfg.upgrades.Limit(cfg.upgrade)
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		if apihttp.OpensStream(r, flowline.Protocol) {
			return upgrade(w, r)
		}
		return h(w, r)
	}
}

func (cfg *Config) upgrade(w http.ResponseWriter, r *http.Request) (any, error) {
	conn, in, err := apihttp.Upgrade(r.Context(), w, flowline.Protocol)
	if err != nil {
		return nil, err
	}

	serveStream(r.Context(), cfg, conn, in)
	return nil, nil
}

// timedConn sets a deadline before each write, because a program that stops reading counts as gone.
type timedConn struct{ net.Conn }

func (c timedConn) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(apihttp.WriteTimeout)) // If the connection is closed, the write fails too.
	return c.Conn.Write(b)
}
