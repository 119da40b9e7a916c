package witnesstest

import (
	"io"
	"net"
	"sync"
	"testing"
)

// proxy stands for the network between a client and a server, and counts the server's sessions.
type proxy struct {
	addr string

	mu       sync.Mutex    // guards the fields below
	healed   chan struct{} // is closed while the network works
	sessions int           // connections on which the server has sent something, and which it has not closed
	most     int           // greatest value of sessions
}

func newProxy(t *testing.T, s *Server) *proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	p := &proxy{addr: l.Addr().String(), healed: make(chan struct{})}
	close(p.healed)
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go p.serve(client, s)
		}
	}()
	return p
}

// cut holds up all bytes until heal is called.
func (p *proxy) cut() (heal func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	healed := make(chan struct{})
	p.healed = healed
	return func() { close(healed) }
}

func (p *proxy) awaitNetwork() {
	p.mu.Lock()
	healed := p.healed
	p.mu.Unlock()
	<-healed
}

// count adds n sessions, and returns the most that there ever were.
func (p *proxy) count(n int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sessions += n
	p.most = max(p.most, p.sessions)
	return p.most
}

func (p *proxy) serve(client net.Conn, s *Server) {
	defer func() { _ = client.Close() }()
	p.awaitNetwork()
	server, err := net.Dial(s.network, s.Addr)
	if err != nil {
		return
	}
	defer func() { _ = server.Close() }()
	go func() {
		p.forward(server, client)
		_ = server.(interface{ CloseWrite() error }).CloseWrite()
	}()
	if _, err := io.CopyN(client, server, 1); err == nil {
		p.count(1)
		p.forward(client, server)
		p.count(-1)
	}
}

// forward copies until from ends, also if the receiver is gone.
func (p *proxy) forward(to, from net.Conn) {
	b := make([]byte, 4096)
	for {
		n, err := from.Read(b)
		p.awaitNetwork()
		_, _ = to.Write(b[:n])
		if err != nil {
			return
		}
	}
}
