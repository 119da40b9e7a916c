package postgres

import (
	"crypto/tls"
	"crypto/x509"
)

// trustSystemRoots gives sslmode=verify-ca without a root certificate its documented meaning: the certificate must come
// from one of the system's authorities, and may name any host. Package config warns of that.
//
// From version 5.14 on, pgx also checks the host name in this case, unless the authorities are given explicitly. A
// cluster that reaches its witness by an address or an alias would lose that vote.
func trustSystemRoots(cfg *tls.Config) {
	// Of all modes, only verify-ca has a function of its own that checks the certificate.
	isVerifyCA := cfg != nil && cfg.VerifyPeerCertificate != nil
	if isVerifyCA && cfg.RootCAs == nil {
		cfg.RootCAs, _ = x509.SystemCertPool() // After an error the field stays nil, and the handshake reports it.
	}
}
