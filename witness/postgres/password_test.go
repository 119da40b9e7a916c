package postgres

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// plainServer plays a PostgreSQL that requests the password in clear text, and then refuses it.
type plainServer struct {
	net.Listener
	secure      *tls.Config // secure is nil if the server has no TLS.
	gotPassword atomic.Bool
}

func startPlainServer(t *testing.T, secure *tls.Config) *plainServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })

	s := &plainServer{Listener: l, secure: secure}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			s.serve(c)
			_ = c.Close()
		}
	}()
	return s
}

func (s *plainServer) serve(c net.Conn) {
	backend := pgproto3.NewBackend(c, c)
	first, _ := backend.ReceiveStartupMessage()
	if _, wantsTLS := first.(*pgproto3.SSLRequest); wantsTLS {
		if s.secure == nil {
			_, _ = c.Write([]byte("N"))
			return
		}

		_, _ = c.Write([]byte("S"))
		c = tls.Server(c, s.secure)
		backend = pgproto3.NewBackend(c, c)
		_, _ = backend.ReceiveStartupMessage()
	}

	backend.Send(&pgproto3.AuthenticationCleartextPassword{})
	_ = backend.Flush()
	answer, _ := backend.Receive()
	if _, ok := answer.(*pgproto3.PasswordMessage); ok {
		s.gotPassword.Store(true)
		backend.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: wrongPassword})
		_ = backend.Flush()
	}
}

// loopbackCertificate returns the settings of a server at 127.0.0.1, and the file of its authority. It also hides the
// user's own settings from the driver.
func loopbackCertificate(t *testing.T) (secure *tls.Config, authority string) {
	t.Helper()
	t.Setenv("HOME", t.TempDir())
	t.Setenv("PGSSLROOTCERT", "")
	t.Setenv("PGSSLMODE", "")

	server := httptest.NewTLSServer(nil)
	server.Close()

	authority = filepath.Join(t.TempDir(), "authority.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(authority, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: server.TLS.Certificates}, authority
}

func TestPlainPasswordGoesOnlyToAVerifiedServerUnlessTheURLDeclines(t *testing.T) {
	secure, authority := loopbackCertificate(t)
	root := "sslrootcert=" + authority

	for name, c := range map[string]struct {
		secure             *tls.Config
		options, pgSSLMode string
		sent               bool
	}{
		"no TLS":                   {},
		"an unknown authority":     {secure: secure},
		"an empty sslmode":         {options: "sslmode="},
		"sslmode as a variable":    {pgSSLMode: "disable"},
		"require_auth allows it":   {options: "require_auth=password"},
		"require_auth forbids md5": {options: "require_auth=!md5"},
		"a known authority":        {secure: secure, options: root, sent: true},
		"verify-ca as a variable":  {secure: secure, options: root, pgSSLMode: "verify-ca", sent: true},
		"sslmode=require":          {secure: secure, options: "sslmode=require", sent: true},
		"sslmode=prefer":           {options: "sslmode=prefer", sent: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("PGSSLMODE", c.pgSSLMode)
			server := startPlainServer(t, c.secure)
			s, err := New("postgres://app:hunter2@"+server.Addr().String()+"/orders?"+c.options, "test")
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = s.Close() }()

			_, err = s.Read(t.Context())
			if sent := server.gotPassword.Load(); sent != c.sent {
				t.Errorf("the server received the password: %v, want %v; the error is %v", sent, c.sent, err)
			}
			if explains := err != nil && strings.Contains(err.Error(), errPlainPassword.Error()); explains == c.sent {
				t.Errorf("the error %q names the remedy: %v, want %v", err, explains, !c.sent)
			}
		})
	}
}

func TestVerifyCANeedsARootCertificate(t *testing.T) {
	_, authority := loopbackCertificate(t)

	for options, refused := range map[string]bool{
		"sslmode=verify-ca":                          true,
		"sslmode=verify-ca&sslrootcert=":             true,
		"sslmode=verify-ca&sslrootcert=" + authority: false,
		"sslmode=verify-full":                        false,
	} {
		_, err := New("postgres://app@one,two/orders?"+options, "test")
		if errors.Is(err, errNoRootCertificate) != refused || (err != nil) != refused {
			t.Errorf("%s: the error is %v, want a refusal: %v", options, err, refused)
		}
	}

	t.Setenv("PGSSLROOTCERT", authority)
	if _, err := New("postgres://app@db/orders?sslmode=verify-ca", "test"); err != nil {
		t.Errorf("with PGSSLROOTCERT the error is %v, want none", err)
	}
}
