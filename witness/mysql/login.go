package mysql

import (
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"

	"github.com/go-sql-driver/mysql"

	"github.com/interlok-ha/interlok-ha/internal/witness/backoff"
	"github.com/interlok-ha/interlok-ha/witness/internal/dbconn"
)

// connect logs in to a server at one of its addresses, unless it has to wait after failed logins there.
func (s *Store) connect(ctx context.Context, server int, addr string) (c *conn, err error) {
	err = s.link.Logins.Try(ctx, addr, func() error {
		c, err = s.negotiate(ctx, server, addr)
		if isServerError(err, accessDenied, accessDeniedNoPassword, passwordExpired, passwordLocked) {
			return backoff.PasswordError{Err: err}
		}
		return err
	})
	return c, err
}

// negotiate logs in with the encryption that the URL and the server allow.
func (s *Store) negotiate(ctx context.Context, server int, addr string) (*conn, error) {
	secure, err := s.access.Config(server)
	if err != nil {
		return nil, err
	}

	// If the URL does not mention TLS, try it without verifying the server.
	if s.access.Encryption == dbconn.Unset {
		secure = dbconn.UnverifiedTLS("")
	}

	c, err := s.login(ctx, server, addr, secure)
	_, refused := errors.AsType[*mysql.MySQLError](err)
	connectionFailed := err != nil && !refused && ctx.Err() == nil
	switch {
	case errors.Is(err, mysql.ErrCleartextPassword) && secure.InsecureSkipVerify:
		// The account needs its password in clear text, which only a verified server may receive. So try again with
		// verification.
		secure.ServerName, _, _ = net.SplitHostPort(s.access.Servers[server])
		secure.InsecureSkipVerify = false
		secure.CipherSuites = nil
		if c, err = s.login(ctx, server, addr, secure); isAboutTLS(err) {
			err = fmt.Errorf("%w; the account needs a verified server: %s", err, dbconn.AddCA)
			return nil, backoff.TLSError{Err: err}
		}
	case s.access.Encryption == dbconn.Preferred && connectionFailed:
		// The server's TLS may be too old. Only a successful login resets its count of failed handshakes.
		first := err
		c, err = s.login(ctx, server, addr, nil)
		if _, refused := errors.AsType[*mysql.MySQLError](err); refused && isAboutTLS(first) {
			return nil, backoff.TLSError{Err: fmt.Errorf("%w; without TLS: %w", first, err)}
		}
	case isAboutTLS(err):
		return nil, backoff.TLSError{Err: s.access.WithTLSRemedy(err)}
	}
	return c, err
}

// isAboutTLS reports whether an error comes from the TLS handshake, or says that the server has no TLS.
func isAboutTLS(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "tls: ") || errors.Is(err, mysql.ErrNoTLS))
}

// login makes one attempt to connect. If secure is nil, the connection is not encrypted.
func (s *Store) login(ctx context.Context, server int, addr string, secure *tls.Config) (c *conn, err error) {
	cfg := mysql.NewConfig()
	cfg.Net = "tcp"
	cfg.Addr = addr
	cfg.DBName = s.access.Path
	cfg.User = s.access.User
	if cfg.Passwd, err = s.access.Password(server); err != nil {
		return nil, err
	}

	verified := secure != nil && !secure.InsecureSkipVerify
	cfg.TLS = secure
	cfg.AllowFallbackToPlaintext = !verified && s.access.Encryption <= dbconn.Preferred
	// Some cloud accounts need their password in clear text, which only a verified server may receive.
	cfg.AllowCleartextPasswords = verified

	log := new(alertLog)
	cfg.DialFunc = s.link.Dial
	cfg.InterpolateParams = true
	cfg.Logger = log
	cfg.Params = session

	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}

	c = &conn{pool: sql.OpenDB(connector), schema: s.access.Path}
	if c.Conn, err = c.pool.Conn(ctx); err != nil {
		if alert := log.alert.Load(); alert != nil {
			err = fmt.Errorf("%w; check that the server accepts the client's certificate", *alert)
		}
		return nil, errors.Join(err, c.pool.Close())
	}
	return c, nil
}

// alertLog is a logger for the client library that keeps only an error of TLS. In TLS 1.3 a server refuses the client's
// certificate after the handshake. The library only logs that alert, and returns "invalid connection".
type alertLog struct{ alert atomic.Pointer[error] }

// Print implements mysql.Logger.
func (l *alertLog) Print(values ...any) {
	for _, value := range values {
		if err, ok := value.(error); ok && isAboutTLS(err) {
			l.alert.Store(&err)
		}
	}
}
