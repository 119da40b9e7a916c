package adminserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// socket is a listening Unix socket, together with its file.
type socket struct {
	*net.UnixListener
	path string
	made os.FileInfo
}

// listenSocket creates the Unix socket at path and listens on it. It replaces a stale socket, but no other
// file. The boolean argument opens the socket to all local users, instead of only the current one.
func listenSocket(path string, everybody bool) (*socket, error) {
	mode := fs.FileMode(0o600)
	err := makeFolder(filepath.Dir(path), everybody)
	if everybody && err == nil {
		// Others may connect, because the kernel reports the user of each connection.
		mode = 0o666
		err = os.Chmod(filepath.Dir(path), 0o755) //nolint:gosec // the folder has to be open to them
	}
	if err == nil {
		err = clearPlace(path)
	}
	if err != nil {
		return nil, err
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, admin.SocketError(err, fmt.Sprintf("listen on %s: %v", path, admin.Cause(err)), "")
	}
	// Do not unlink the file automatically. [socket.Close] removes it, unless another process has replaced
	// it.
	l.SetUnlinkOnClose(false)
	s := &socket{UnixListener: l, path: path}
	// Other users cannot connect between ListenUnix and Chmod. They cannot enter the folder, unless the
	// socket is meant for everybody.
	if err = os.Chmod(path, mode); err == nil {
		s.made, err = os.Lstat(path)
	}
	if err != nil {
		l.Close()
		return nil, admin.SocketError(err, fmt.Sprintf("cannot set the permissions of the socket: %v", err), "")
	}
	return s, nil
}

// Close stops listening and removes the file, unless another process has replaced it.
func (s *socket) Close() error {
	if now, err := os.Lstat(s.path); err == nil && s.made != nil && os.SameFile(now, s.made) {
		os.Remove(s.path)
	}
	return s.UnixListener.Close()
}

// socketEvery is how often the server checks that the file of the socket exists.
const socketEvery = 10 * time.Second

// serveSocket runs srv until ctx ends. If the socket's file disappears, for example when temporary
// folders are cleaned, serveSocket creates a new one.
func (s *Server) serveSocket(ctx context.Context, sock *socket, srv *http.Server) error {
	tick := time.NewTicker(s.look)
	defer tick.Stop()
	served := make(chan error, 1)
	serve := func(sock *socket) net.Listener {
		l := netutil.LimitListener(&ownListener{socket: sock, s: s}, maxConns)
		go func() { served <- srv.Serve(l) }()
		return l
	}
	l := serve(sock)
	defer func() { _ = l.Close() }()
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-served:
			return fmt.Errorf("serve %s: %w", sock.path, err)
		case <-tick.C:
		}
		if _, err := os.Lstat(sock.path); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		again, err := listenSocket(sock.path, s.everybody)
		if err != nil {
			s.cfg.Log.Error().Err(err).Str("socket", sock.path).
				Msg("The socket is gone and cannot be made again, so the command line cannot reach this instance")
			continue
		}
		_ = l.Close()
		<-served
		l = serve(again)
		s.cfg.Log.Warn().Str("socket", sock.path).Msg("The socket was gone; made it again")
	}
}

// ownListener accepts connections from root and from the user who runs this process. If Server.everybody is
// true, it also accepts a limited number from other users, who get read-only access to public paths such as
// /v1/status.
type ownListener struct {
	*socket
	s         *Server
	strangers atomic.Int32 // number of connections of other users
}

// maxStrangers limits the concurrent connections from other local users, so that they cannot lock out the
// user who runs the instance.
const maxStrangers = 64

// Accept waits for the next connection that is allowed, and closes all others.
func (l *ownListener) Accept() (net.Conn, error) {
	for {
		c, err := l.AcceptUnix()
		if err != nil {
			return nil, err
		}
		uid, pid, err := peerOf(c)
		switch {
		case err != nil:
		case l.s.allowed(uid):
			return &localConn{Conn: c, from: fmt.Sprint(pid, " ", uid)}, nil
		case l.s.everybody && l.strangers.Add(1) <= maxStrangers:
			return &localConn{Conn: c, from: stranger, gone: sync.OnceFunc(func() { l.strangers.Add(-1) })}, nil
		case l.s.everybody:
			l.strangers.Add(-1)
		}
		_ = c.Close()
		l.s.cfg.Log.Warn().Err(err).Int("uid", uid).Msg("admin connection refused")
	}
}

// localConn is a connection to the Unix socket. Its remote address consists of the process id and the user id
// of the client. If the client belongs to another user, the address is the text "another user".
type localConn struct {
	net.Conn
	from string
	gone func() // called by Close; may be nil
}

// RemoteAddr returns the address that net/http copies to http.Request.RemoteAddr.
func (c *localConn) RemoteAddr() net.Addr {
	return &localAddr{UnixAddr: net.UnixAddr{Name: c.from, Net: "unix"}, socket: c.Conn}
}

// localAddr is the remote address of a localConn. It also has the socket, which netutil.LimitListener hides.
type localAddr struct {
	net.UnixAddr
	socket net.Conn
}

// socketOf returns the socket of a connection to the Unix socket. It returns any other connection unchanged.
func socketOf(conn net.Conn) net.Conn {
	if addr, ok := conn.RemoteAddr().(*localAddr); ok {
		return addr.socket
	}
	return conn
}

// Close closes the connection.
func (c *localConn) Close() error {
	if c.gone != nil {
		c.gone()
	}
	return c.Conn.Close()
}

// publicOnly wraps next and restricts other local users to reading public paths, such as /v1/status.
func publicOnly(next *api) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isStranger(r) && next.accessOf(r) < accessOpen {
			apihttp.WriteProblem(w, &admin.Error{
				Kind:   admin.KindForbidden,
				Detail: "the instance belongs to another user",
				Mend:   "ask as that user, or as root",
			})
			return
		}
		next.ServeHTTP(w, r)
	})
}

func sameUserOrRoot(uid int) bool { return uid == 0 || uid == os.Geteuid() }

// makeFolder creates the socket's folder if needed, and checks that other users cannot tamper with it. It
// does not change the mode of an existing folder, which might be shared, like /tmp.
func makeFolder(dir string, everybody bool) error {
	open := fs.FileMode(0o077)
	if everybody {
		open = 0o022
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return admin.SocketError(err, fmt.Sprintf("cannot create the folder of the socket: %v", err),
			"set XDG_RUNTIME_DIR to a folder that you can write")
	}
	info, err := os.Lstat(dir)
	above, aboveErr := os.Stat(filepath.Dir(dir))
	if err := errors.Join(err, aboveErr); err != nil {
		return admin.SocketError(err, fmt.Sprintf("cannot inspect the folder of the socket: %v", err), "")
	}
	switch uid, _, known := smallfile.Owner(info); {
	case info.Mode()&fs.ModeSymlink != 0:
		return admin.SocketError(nil,
			fmt.Sprintf("%s is a symbolic link; the socket's folder must be a real one", dir), "remove the link")
	case known && uid != os.Geteuid():
		return admin.SocketError(nil, fmt.Sprintf("the folder %s belongs to user %d", dir, uid),
			"set XDG_RUNTIME_DIR to a folder of your own")
	case known && smallfile.UntrustedMode(info)&open != 0:
		return admin.SocketError(nil,
			fmt.Sprintf("the folder %s is open to others (mode %#o)", dir, info.Mode().Perm()),
			"chmod 700 "+dir)
	}
	return checkParent(filepath.Dir(dir), above)
}

// checkParent checks the owner and mode of the folder that contains the socket's folder. It returns an error
// if they would let another user replace the socket's folder. Members of the folder's group are trusted.
func checkParent(above string, info fs.FileInfo) error {
	uid, _, known := smallfile.Owner(info)
	switch {
	case known && uid != os.Geteuid() && uid != 0:
		return admin.SocketError(nil, fmt.Sprintf("the folder %s belongs to user %d", above, uid),
			"set XDG_RUNTIME_DIR to a folder of your own")
	case known && info.Mode().Perm()&0o002 != 0 && info.Mode()&fs.ModeSticky == 0:
		return admin.SocketError(nil,
			fmt.Sprintf("every user can replace folders in %s (mode %#o)", above, info.Mode().Perm()),
			"chmod o-w "+above)
	}
	return nil
}

// clearPlace removes a stale socket at path. It returns an error if a process still listens on the socket, or
// if the file is not a socket.
func clearPlace(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return nil // there is no file, or the attempt to listen will return the error
	}
	if info.Mode()&fs.ModeSocket == 0 {
		return admin.SocketError(nil, fmt.Sprintf("%s is there and is no socket", path), "remove it")
	}
	alive, err := admin.IsListening(path)
	if err != nil {
		return admin.SocketError(err,
			fmt.Sprintf("find out whether a process listens on %s: %v", path, admin.Cause(err)), "")
	}
	if alive {
		return &admin.Error{Kind: admin.KindRunning, Detail: fmt.Sprintf("another process already answers on %s", path),
			Mend: "choose another name, or stop the instance that runs there"}
	}
	_ = os.Remove(path) // if this fails, listening fails too
	return nil
}
