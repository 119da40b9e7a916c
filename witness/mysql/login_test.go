package mysql

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/witness/backoff"
	"github.com/interlok-ha/interlok-ha/internal/witness/schemes"
)

// refusingServer starts a server that speaks just enough of MySQL's protocol to negotiate TLS, and then refuses the
// password. It returns its address, and the file of its private authority.
func refusingServer(t *testing.T, change func(*tls.Config)) (addr, authority string) {
	web := httptest.NewTLSServer(nil) // It has a certificate for 127.0.0.1.
	web.Close()
	cfg := &tls.Config{Certificates: web.TLS.Certificates}
	if change != nil {
		change(cfg)
	}

	authority = filepath.Join(t.TempDir(), "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})
	if err := os.WriteFile(authority, text, 0o600); err != nil {
		t.Fatal(err)
	}

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			refuseLogin(c, cfg)
			_, _ = io.Copy(io.Discard, c)
			_ = c.Close()
		}
	}()
	return l.Addr().String(), authority
}

func refuseLogin(c net.Conn, cfg *tls.Config) {
	var number byte
	send := func(body string) { _, _ = c.Write(append([]byte{byte(len(body)), 0, 0, number}, body...)) }
	receive := func() int64 {
		var header [4]byte
		_, _ = io.ReadFull(c, header[:])
		number = header[3] + 1
		size, _ := io.CopyN(io.Discard, c, int64(header[0])|int64(header[1])<<8)
		return size
	}

	// The greeting offers protocol 4.1 and TLS. A request for TLS has 32 bytes.
	send("\x0a8.4\x00id..salt....\x00\x01\x8a" + strings.Repeat("\x00", 16) +
		"more salt...\x00mysql_native_password\x00")
	if receive() == 32 {
		c = tls.Server(c, cfg)
		receive()
	}
	send("\xff\x15\x04#28000Access denied")
}

func TestFailedLogins(t *testing.T) {
	tooOld := func(cfg *tls.Config) { cfg.MinVersion, cfg.MaxVersion = tls.VersionTLS10, tls.VersionTLS10 }
	wantsCertificate := func(cfg *tls.Config) { cfg.ClientAuth = tls.RequireAnyClientCert }

	for _, c := range []struct {
		options string
		server  func(*tls.Config)
		// tlsError is a part of the error. It is empty if the login gets as far as the password.
		tlsError string
	}{
		{"ssl-mode=REQUIRED", nil, "ca=FILE; or, to accept any certificate, replace ssl-mode with tls=skip-verify"},
		{"ssl-mode=REQUIRED&tls=skip-verify", nil, "replace ssl-mode with"},
		{"useSSL=true&requireSSL=true", nil, "replace requireSSL and useSSL with"},
		{"ssl-mode=REQUIRED&ca=FILE", nil, ""},
		{"tls=skip-verify", nil, ""},
		{"sslaccept=strict", nil, "add tls=skip-verify"},
		{"sslaccept=strict&tls=skip-verify", nil, ""},
		{"ca=FILE", wantsCertificate, "the client's certificate"},
		{"ca=FILE", tooOld, "replace ca with tls=false"},
		{"tls=false", tooOld, "without TLS: Error 1045"},
	} {
		addr, authority := refusingServer(t, c.server)
		options := strings.ReplaceAll(c.options, "FILE", url.QueryEscape(authority))
		s, err := New("mysql://app:wrong@"+addr+"/orders?"+options, "test")
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.connect(t.Context(), 0, addr)
		_ = s.Close()

		_, isTLS := errors.AsType[backoff.TLSError](err)
		_, isPassword := errors.AsType[backoff.PasswordError](err)
		switch {
		case c.tlsError == "" && (isTLS || !isPassword):
			t.Errorf("%s: got %v, want a refused password", c.options, err)
		case c.tlsError != "" && (!isTLS || !strings.Contains(err.Error(), c.tlsError)):
			t.Errorf("%s: got %v, want a TLS error with %q", c.options, err, c.tlsError)
		}
	}
}

func TestChangedFileIsNoticed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pass")
	s, err := New("mysql://app@127.0.0.1/orders?tls=false&passfile="+url.QueryEscape(file), "test")
	if err != nil {
		t.Fatal(err)
	}

	before := s.link.Logins.Files()
	if err := os.WriteFile(file, []byte("*:*:*:app:new\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if s.link.Logins.Files() == before {
		t.Error("the digest is the same with a new password file, want another one")
	}
}

func TestPasswordNeedsAVerifiedServerOrAWrittenWaiver(t *testing.T) {
	for given, advised := range map[string]string{
		"app@db/ha":                                "",
		"app:secret@db/ha?tls":                     "",
		"app:secret@db/ha?tls=skip-verify":         "",
		"app:secret@db/ha?tls=preferred&tls=false": "",

		"app:secret@db/ha":                          "app:PASSWORD@db:3306/ha?tls=false",
		"app:secret@a,[::1]:33/ha?tls=preferred":    "app:PASSWORD@a:3306,[::1]:33/ha?tls=false",
		"app:secret@db/ha?password=secret":          "app:PASSWORD@db:3306/ha?tls=false",
		"app:secret@db/ha?ssl_check=skip-verify":    "app:PASSWORD@db:3306/ha?tls=skip-verify",
		"app@db/ha?passfile=/etc/interlok-ha/mysql": "app@db:3306/ha?tls=false&passfile=/etc/interlok-ha/mysql",
	} {
		_, err := New("mysql://"+given, "test")
		if advised == "" {
			if err != nil {
				t.Errorf("%s is refused with %v, want no error", given, err)
			}
			continue
		}

		refusal, _ := errors.AsType[schemes.UnsafeError](err)
		if _, got, _ := strings.Cut(refusal.Instead, "failover.witness = mysql://"); got != advised {
			t.Errorf("%s is refused with %v, want the line %s", given, err, advised)
		}
		if _, err := New("mysql://"+advised, "test"); err != nil {
			t.Errorf("the advised %s is refused with %v, want no error", advised, err)
		}
	}
}
