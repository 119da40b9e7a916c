// Package backoff spaces out the failed logins that harm a witness database. Each refused password costs the server a
// hash and a line in its log. MySQL also counts failed TLS handshakes, and after max_connect_errors of them it blocks
// all logins from the client's machine.
//
// A driver passes its logins through [Logins.Try], and marks those two kinds of errors. The instance adds a [Demand] to
// the context of its requests.
package backoff

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

const (
	// promptRefusals is how often in a row a password is refused before the waits begin.
	promptRefusals = 5
	// minWait is the wait after a refused password, and the shortest one after a TLS error.
	minWait = time.Second
	// maxWaitIfNeeded limits the wait while the quorum needs the database's vote.
	maxWaitIfNeeded = time.Minute
)

// PasswordError marks the error of a login whose password the server has refused.
type PasswordError struct{ Err error }

func (e PasswordError) Error() string { return e.Err.Error() }
func (e PasswordError) Unwrap() error { return e.Err }

// TLSError marks the error of a login that the server counts towards blocking this machine.
type TLSError struct{ Err error }

func (e TLSError) Error() string { return e.Err.Error() }
func (e TLSError) Unwrap() error { return e.Err }

// Demand says how urgently an instance wants the database's vote.
type Demand struct {
	// Needed is true if the cluster has no quorum without this vote.
	Needed bool
	// Prompts counts the events that end a wait at once, such as a reload.
	Prompts uint64
}

type demandKey struct{}

// WithDemand returns a context that carries d to [Logins.Try]. Without a Demand the vote counts as needed.
func WithDemand(ctx context.Context, d Demand) context.Context {
	return context.WithValue(ctx, demandKey{}, d)
}

// Logins remembers the failed logins at each address. Its zero value is ready for use.
type Logins struct {
	// Files returns a value that changes whenever a file with a password or a certificate does. It may be nil.
	Files func() string

	mu       sync.Mutex // guards failures
	failures map[string]failure
}

// failure describes the logins at an address since the last one that succeeded.
type failure struct {
	err      error         // The last login returned this error.
	at       time.Time     // The last login ended at this time.
	wait     time.Duration // The next login is due this long after the last one.
	files    string        // Logins.Files returned this before the last login.
	prompts  uint64        // This was Demand.Prompts at the last login.
	refusals int           // The password was refused this often in a row.

	// tlsLasted is how long TLS is known to have failed. It leaves out the time in which the server was unreachable, or
	// another one was in use.
	tlsLasted time.Duration
}

// Try calls login, and returns its error. If the next login at addr is not due yet, it returns the last error instead.
// It does not sleep, so that the caller can try another address.
func (l *Logins) Try(ctx context.Context, addr string, login func() error) error {
	demand, isInstance := ctx.Value(demandKey{}).(Demand)
	needed := demand.Needed || !isInstance

	files := ""
	if l.Files != nil {
		files = l.Files()
	}

	f := l.load(addr)
	isPrompted := files != f.files || demand.Prompts != f.prompts
	if isPrompted || !time.Now().Before(f.nextTry(needed)) {
		f.files = files
		f.prompts = demand.Prompts
		f.record(login())
		l.store(addr, f)
	}

	if isInstance && is[TLSError](f.err) {
		return shell.Errorf("%w. So that the server does not block this machine, the next try is at %s; "+
			"to try at once, replace the certificate file, or reload the instance: %s",
			f.err, f.nextTry(needed).Format(time.RFC3339), shell.Service("reload"))
	}
	return f.err
}

func (l *Logins) load(addr string) failure {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failures[addr]
}

func (l *Logins) store(addr string, f failure) {
	l.mu.Lock()
	defer l.mu.Unlock()

	switch {
	case f.err == nil:
		delete(l.failures, addr)
	case l.failures == nil:
		l.failures = map[string]failure{addr: f}
	default:
		l.failures[addr] = f
	}
}

// nextTry returns when the next login is due.
func (f *failure) nextTry(needed bool) time.Time {
	if needed {
		return f.at.Add(min(f.wait, maxWaitIfNeeded))
	}
	return f.at.Add(f.wait)
}

// record notes the result of a login, and sets the wait for the next one.
func (f *failure) record(err error) {
	if is[TLSError](f.err) {
		f.tlsLasted += min(time.Since(f.at), f.wait)
	}
	f.err = err
	f.at = time.Now()

	if is[PasswordError](err) {
		f.refusals++
	} else {
		f.refusals = 0
	}

	switch {
	case is[TLSError](err):
		// This makes about 60 tries in a week. By default MySQL allows 100.
		f.wait = max(minWait, f.tlsLasted/4)
	case f.refusals >= promptRefusals:
		f.wait = minWait
	default:
		f.wait = 0
	}
}

func is[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
