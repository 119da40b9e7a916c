package postgres

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/interlok-ha/interlok-ha/internal/witness/schemes"
)

// errNoRootCertificate refuses a URL that asks for a verified server, but does not say who may sign its certificate.
var errNoRootCertificate = schemes.UnsafeError{
	Wrong:   "sslmode=verify-ca has no root certificate",
	Instead: "add sslrootcert=FILE with the server's authority to the URL, or write sslmode=verify-full",
}

// errPlainPassword ends a login at a server that requests the password itself, and cannot be verified.
var errPlainPassword = errors.New("the server requests the password in clear text, which only a verified server " +
	"may receive; add sslmode=verify-full&sslrootcert=FILE to the URL, or make the server use scram-sha-256; " +
	"or, to send the password to any server, add sslmode=prefer")

// lacksRootCertificate reports whether these are the settings of sslmode=verify-ca without a root certificate. Only
// that mode has a function of its own that checks the certificate.
func lacksRootCertificate(cfg *tls.Config) bool {
	return cfg != nil && cfg.VerifyPeerCertificate != nil && cfg.RootCAs == nil
}

// connect logs in to the one server of cfg, which was parsed from the URL text. A server that requests the password in
// clear text, as for LDAP or PAM, has to be verified, unless the URL has the option sslmode.
func connect(ctx context.Context, cfg *pgconn.Config, text string) (*pgconn.PgConn, error) {
	methods := cfg.RequireAuth
	safeMethods, allowsPlain := withoutPlainPassword(methods)
	if !allowsPlain || hasSSLMode(text) || isTrusted(cfg) {
		return pgconn.ConnectConfig(ctx, cfg)
	}

	// The driver has no type for the error by which it refuses a method.
	cfg.RequireAuth = safeMethods
	c, err := pgconn.ConnectConfig(ctx, cfg)
	if err == nil || !strings.Contains(err.Error(), "server requested password authentication") {
		return c, err
	}
	if cfg.TLSConfig == nil {
		return nil, errPlainPassword
	}

	// Try again with verification. The driver finds the client's certificate by the address of these settings, so they
	// are changed in place.
	cfg.TLSConfig.InsecureSkipVerify = false
	cfg.TLSConfig.ServerName = cfg.Host
	cfg.Fallbacks = nil
	cfg.RequireAuth = methods

	c, err = pgconn.ConnectConfig(ctx, cfg)
	_, isUnverified := errors.AsType[*tls.CertificateVerificationError](err)
	lacksTLS := err != nil && strings.HasSuffix(err.Error(), refusedTLS)
	if isUnverified || lacksTLS {
		return nil, errPlainPassword
	}
	return c, err
}

// isTrusted reports whether the server is behind a Unix socket, or has to show a valid certificate.
func isTrusted(cfg *pgconn.Config) bool {
	if network, _ := pgconn.NetworkAddress(cfg.Host, cfg.Port); network == "unix" {
		return true
	}

	// The modes that verify have no fallback without TLS.
	secure := cfg.TLSConfig
	return secure != nil && (!secure.InsecureSkipVerify || secure.VerifyPeerCertificate != nil)
}

// hasSSLMode reports whether the URL itself has the option sslmode. The variable PGSSLMODE does not count, because it
// may be meant for the service.
func hasSSLMode(text string) bool {
	// The password may contain a question mark, so skip it as the driver does.
	_, rest, _ := strings.Cut(text, "://")
	if i := strings.IndexAny(rest, "@/"); i >= 0 {
		rest = rest[i:]
	}

	_, query, _ := strings.Cut(rest, "?")
	options, _ := url.ParseQuery(query) // The driver reports a malformed option.
	return options.Get("sslmode") != ""
}

// withoutPlainPassword narrows a value of libpq's option require_auth, so that it forbids a password in clear text.
// That value lists either the allowed methods, or the forbidden ones with an exclamation mark before each.
func withoutPlainPassword(methods string) (narrowed string, allowedPlain bool) {
	list := strings.Fields(strings.ReplaceAll(methods, ",", " "))
	if len(list) == 0 || strings.HasPrefix(list[0], "!") {
		return strings.Join(append(list, "!password"), ","), !slices.Contains(list, "!password")
	}

	allowedPlain = slices.Contains(list, "password")
	list = slices.DeleteFunc(list, func(method string) bool { return method == "password" })
	return cmp.Or(strings.Join(list, ","), "scram-sha-256"), allowedPlain // An empty list would allow every method.
}
