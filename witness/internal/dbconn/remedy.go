package dbconn

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// AddCA is the safest remedy for a certificate that cannot be verified.
const AddCA = "get the certificate of the server's authority from the database's provider, " +
	"and name it in the URL with ca=FILE"

// WithTLSRemedy adds to the error of a TLS handshake how to change this URL, with the safest remedy first.
func (a *Access) WithTLSRemedy(err error) error {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); !ok {
		return fmt.Errorf("%w; to allow a connection without TLS, %s", err, a.howToRelax(Preferred, "tls=false"))
	}

	// The right authority is not enough for a certificate that is for another host, or has expired.
	remedy := AddCA
	if e, ok := errors.AsType[x509.HostnameError](err); ok {
		remedy += ", together with a host that the server's certificate names"

		// No URL can verify a certificate without a host, such as the one that MySQL makes for itself.
		if len(e.Certificate.DNSNames) == 0 && len(e.Certificate.IPAddresses) == 0 {
			remedy = "give the server a certificate with the subject alternative name " + e.Host +
				", and name its authority in the URL with ca=FILE"
		}
	}
	if e, ok := errors.AsType[x509.CertificateInvalidError](err); ok && e.Reason == x509.Expired {
		remedy = "renew the certificate, or correct this machine's clock"
	}
	return fmt.Errorf("%w; %s; or, to accept any certificate, %s",
		err, remedy, a.howToRelax(Unverified, "tls=skip-verify"))
}

// howToRelax says how to make an option take effect that asks for the given encryption. The strictest option of a URL
// counts, so all stricter ones have to go.
func (a *Access) howToRelax(wanted Encryption, option string) string {
	var stricter []string
	for _, name := range slices.Sorted(maps.Keys(a.files)) {
		isClientCertificate := name == "cert" || name == "key"
		if a.stated[name] > wanted || (isClientCertificate && wanted == Preferred) {
			stricter = append(stricter, name)
		}
	}

	if len(stricter) == 0 {
		return "add " + option
	}
	return "replace " + strings.Join(stricter, " and ") + " with " + option
}
