package postgres

import (
	"crypto/tls"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The certificate of httptest does not name the host db. Go reads the system's authorities once in a process, so each
// handshake runs in a process of its own.
func TestVerifyCAWithoutARootCertificateIgnoresOnlyTheHostName(t *testing.T) {
	if url := os.Getenv("WITNESS_URL"); url != "" {
		shakeHands(t, url, os.Getenv("WITNESS_ADDRESS"))
		return
	}

	server := httptest.NewTLSServer(nil)
	defer server.Close()

	empty := t.TempDir()
	authority := filepath.Join(t.TempDir(), "authority.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(authority, certificate, 0o600); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		mode, systemRoots string
		accepted          bool
	}{
		{mode: "verify-ca", systemRoots: authority, accepted: true},
		{mode: "verify-ca", systemRoots: os.DevNull, accepted: false},
		{mode: "verify-full", systemRoots: authority, accepted: false},
	} {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = []string{
			"WITNESS_URL=postgres://app@db/orders?sslmode=" + c.mode,
			"WITNESS_ADDRESS=" + server.Listener.Addr().String(),
			"SSL_CERT_FILE=" + c.systemRoots,
			"SSL_CERT_DIR=" + empty,
			"HOME=" + empty,
		}

		out, err := cmd.CombinedOutput()
		if accepted := err == nil; accepted != c.accepted {
			t.Errorf("%+v: accepted = %v\n%s", c, accepted, out)
		}
	}
}

// shakeHands connects to an address with the TLS settings of a URL.
func shakeHands(t *testing.T, url, address string) {
	_, servers, err := parse(url)
	if err != nil {
		t.Fatal(err)
	}

	conn, err := tls.Dial("tcp", address, servers[0].attempts[0].TLSConfig)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
}
