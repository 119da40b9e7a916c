package config

import (
	"net/url"
	"strings"
)

// warnOfUnverifiedWitness warns of a PostgreSQL URL that asks for a verified server, but names no authority. Before
// version 5.14, pgx then trusts all of the system's authorities, and does not check the host name. That version has
// dropped PostgreSQL 14, and refuses connections that work today.
func (l *loader) warnOfUnverifiedWitness() {
	scheme, rest, _ := strings.Cut(l.s.Election.Witness, "://")
	if scheme != "postgres" && scheme != "postgresql" {
		return
	}

	_, query, _ := strings.Cut(rest, "?")
	options, _ := url.ParseQuery(query) // The driver reports a wrong option.
	if options.Get("sslmode") == "verify-ca" && options.Get("sslrootcert") == "" {
		l.warn("failover.witness", "without a root certificate, sslmode=verify-ca accepts a publicly trusted "+
			"certificate of any host; add sslrootcert=FILE with your own authority, or write sslmode=verify-full")
	}
}
