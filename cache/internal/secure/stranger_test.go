package secure

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
)

// stranger speaks TLS as either end does, but has no key.
func stranger(t testing.TB, conn net.Conn, server bool) *tls.Conn {
	t.Helper()
	cert, err := selfSignedCert()
	if err != nil {
		t.Fatal(err)
	}
	cfg := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{cert}}
	if server {
		return tls.Server(conn, cfg)
	}
	return tls.Client(conn, cfg)
}

// TestManInTheMiddle passes on every byte between two instances that share a
// key, from one TLS connection to another. Neither believes him.
func TestManInTheMiddle(t *testing.T) {
	g := newTestGuard(t, "c", keyA)
	client, him := connected(t)
	him2, server := connected(t)
	clientErr, serverErr := make(chan error, 1), make(chan error, 1)
	go func() {
		_, err := dialled(g, client)
		clientErr <- err
	}()
	go func() {
		_, err := accepted(newTestGuard(t, "c", keyA), server)
		serverErr <- err
	}()
	left, right := stranger(t, him, true), stranger(t, him2, false)
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = io.Copy(right, left) })
	wg.Go(func() {
		_, _ = io.Copy(left, right)
		_ = left.CloseWrite() // Otherwise the client waits for the rest of the reply until its timeout.
	})
	if err := <-serverErr; !errors.Is(err, ErrWrongKey) {
		t.Errorf("the server says %v", err)
	}
	if err := <-clientErr; !errors.Is(err, ErrWrongKey) {
		t.Errorf("the client says %v", err)
	}
	him.Close()
	him2.Close()
	wg.Wait()
}

// TestImpostor answers a client's proof without the key.
func TestImpostor(t *testing.T) {
	for name, answer := range map[string]func(proof []byte) []byte{
		"its own proof": func(proof []byte) []byte { return append([]byte{1}, proof[keyIDSize:]...) },
		"zeros":         func([]byte) []byte { return append([]byte{1}, make([]byte, 32)...) },
		"a shorter one": func([]byte) []byte { return []byte{1, 2, 3} },
		"a refusal":     func([]byte) []byte { return []byte{0} },
		"a wrong word":  func(proof []byte) []byte { return append([]byte{2}, proof[keyIDSize:]...) },
	} {
		t.Run(name, func(t *testing.T) {
			client, him := connected(t)
			g := newTestGuard(t, "c", keyA)
			done := make(chan struct{})
			go func() {
				defer close(done)
				s := stranger(t, him, true)
				proof := make([]byte, keyIDSize+32)
				if _, err := io.ReadFull(s, proof); err != nil {
					t.Error(err)
				}
				_, _ = s.Write(answer(proof))
				s.Close()
			}()
			if _, err := dialled(g, client); err == nil {
				t.Error("the client believes him")
			}
			<-done
		})
	}
}

// TestStranger comes to a server without the key.
func TestStranger(t *testing.T) {
	g := newTestGuard(t, "c", keyA)
	for name, tt := range map[string]struct {
		say  func(conn net.Conn)
		want error
	}{
		"random proof": {func(c net.Conn) {
			_, _ = stranger(t, c, false).Write(bytes.Repeat([]byte{9}, 36))
		}, ErrWrongKey},
		"the right id": {func(c net.Conn) {
			_, _ = stranger(t, c, false).Write(append(g.keys.Load().stream[0].id(), make([]byte, 32)...))
		}, ErrWrongKey},
		"garbage like TLS": {func(c net.Conn) {
			_, _ = c.Write(append([]byte{FirstTLS}, "ET / HTTP/1.1\r\n\r\n"...))
		}, frame.ErrMalformed},
		"the clear": {func(c net.Conn) { _, _ = c.Write([]byte(plainMagic)) }, ErrNeedsKey},
		"an old TLS": {func(c net.Conn) {
			_ = tls.Client(c, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}).Handshake()
		}, frame.ErrMalformed},
		"nothing, and the end": {func(c net.Conn) { c.Close() }, io.EOF},
	} {
		t.Run(name, func(t *testing.T) {
			him, server := connected(t)
			done := make(chan struct{})
			go func() {
				defer close(done)
				tt.say(him)
				_, _ = io.Copy(io.Discard, him)
			}()
			if _, err := accepted(g, server); !errors.Is(err, tt.want) {
				t.Errorf("the server says %v, want %v", err, tt.want)
			}
			<-done // so the server has closed
		})
	}
}

// TestSecrecy reads along on the wire.
func TestSecrecy(t *testing.T) {
	client, server := connected(t)
	tap := &tap{Conn: client}
	g := newTestGuard(t, "c", keyA)
	var in net.Conn
	done := make(chan error, 1)
	go func() {
		var err error
		in, err = accepted(g, server)
		done <- err
	}()
	out, err := dialled(g, tap)
	if err := errors.Join(err, <-done); err != nil {
		t.Fatal(err)
	}
	text := []byte("what nobody else should read")
	go func() { _, _ = out.Write(text) }()
	got := make([]byte, len(text))
	if _, err := io.ReadFull(in, got); err != nil || !bytes.Equal(got, text) {
		t.Errorf("got %q, %v", got, err)
	}
	if b := tap.sent(); bytes.Contains(b, text) || len(b) < len(text) {
		t.Errorf("%d bytes on the wire, the text is among them", len(b))
	}
	if st := out.tls.ConnectionState(); st.Version != tls.VersionTLS13 || st.DidResume {
		t.Errorf("TLS %x, resumed: %v", st.Version, st.DidResume)
	}
}

// tap keeps what is written.
type tap struct {
	net.Conn
	mu  sync.Mutex
	all []byte
}

func (c *tap) Write(b []byte) (int, error) {
	c.mu.Lock()
	c.all = append(c.all, b...)
	c.mu.Unlock()
	return c.Conn.Write(b)
}

func (c *tap) sent() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return bytes.Clone(c.all)
}

// TestSlowAnswer: from the first byte on, the other end has little time.
func TestSlowAnswer(t *testing.T) {
	for _, say := range [][]byte{{FirstTLS, 3, 3, 1, 0, 0, 0}, append([]byte(noticeMagic), 1, 2, 3)} {
		t.Run(string(say), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				here, there := net.Pipe()
				defer there.Close()
				go func() { _, _ = io.Copy(io.Discard, there) }()
				go func() { _, _ = there.Write(say) }()

				began := time.Now()
				if _, err := dialled(newTestGuard(t, "c", keyA), here); !errors.Is(err, os.ErrDeadlineExceeded) {
					t.Error(err)
				}
				if took := time.Since(began); took > HandshakeTimeout {
					t.Errorf("the dialler has waited for %v, want at most %v", took, HandshakeTimeout)
				}
			})
		})
	}
}

// silent is a connection that only closes.
type silent struct {
	net.Conn
	closed bool
}

func (c *silent) Close() error {
	c.closed = true
	return nil
}

// TestCrowd: one stranger more takes the place of the oldest, if that one had
// time enough. Who has said what it wants, or was dialled, is no stranger.
func TestCrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestGuard(t, "c")
		var conns []*Conn
		enter := func(dialled bool, want error) {
			t.Helper()
			x := NewConn(&silent{}, dialled)
			if err := g.Track(x); err != want {
				t.Fatalf("track: %v, want %v", err, want)
			} else if err == nil {
				conns = append(conns, x)
			}
		}
		closed := func(i int) bool { return conns[i].Conn.(*silent).closed }
		for range MaxUnauthenticated {
			enter(false, nil)
			time.Sleep(minHandshakeTime / MaxUnauthenticated / 2)
		}
		enter(false, ErrCrowded)
		enter(true, nil)
		time.Sleep(minHandshakeTime)
		enter(false, nil)
		if !closed(0) || closed(1) || g.Forget(conns[0]) {
			t.Error("not the oldest was pushed out")
		}
		if err := g.Admit(conns[1]); err != nil {
			t.Error(err)
		}
		enter(false, nil)
		enter(false, nil)
		if closed(1) || !closed(2) || closed(3) {
			t.Error("not the oldest stranger was pushed out")
		}
	})
}
