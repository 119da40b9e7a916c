package dbconn

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"strings"
	"testing"
)

func TestRemedyForAnotherHost(t *testing.T) {
	for _, c := range []struct {
		certificate *x509.Certificate
		want        string
	}{
		{&x509.Certificate{DNSNames: []string{"other"}}, "a host that the server's certificate names"},
		{&x509.Certificate{IPAddresses: []net.IP{{192, 0, 2, 3}}}, "a host that the server's certificate names"},
		{&x509.Certificate{}, "give the server a certificate with the subject alternative name db,"},
	} {
		refusal := &tls.CertificateVerificationError{Err: c.certificate.VerifyHostname("db")}
		if err := new(Access).WithTLSRemedy(refusal); !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %q, want it to contain %q", err, c.want)
		}
	}
}
