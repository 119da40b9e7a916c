package flowserver

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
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
		// TCP gets no stream, because there each request has to send the token, which may have been withdrawn since the
		// last request.
		_, isLocal := r.Context().Value(http.LocalAddrContextKey).(*net.UnixAddr)
		if isLocal && cfg.Engine != nil && r.Header.Get("Upgrade") == flowline.Protocol {
			return upgrade(w, r)
		}
		return h(w, r)
	}
}

func (cfg *Config) upgrade(w http.ResponseWriter, r *http.Request) (any, error) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, admin.Usage("this connection cannot be upgraded", "")
	}
	early, _ := buffered.Peek(buffered.Reader.Buffered())

	// If the program has hung up, the first read fails too.
	_, _ = io.WriteString(timedConn{conn}, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+
		flowline.Protocol+"\r\n"+stream.Announcement+"\r\n")
	serveStream(r.Context(), cfg, conn, io.MultiReader(bytes.NewReader(early), conn))
	return nil, nil
}

// timedConn sets a deadline before each write, because a program that stops reading counts as gone.
type timedConn struct{ net.Conn }

func (c timedConn) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(apihttp.WriteTimeout)) // If the connection is closed, the write fails too.
	return c.Conn.Write(b)
}
