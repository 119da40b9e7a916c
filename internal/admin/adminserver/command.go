package adminserver

import (
	"crypto/rand"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"golang.org/x/net/netutil"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
)

// CommandPort serves the API on a loopback TCP port to the command that the instance runs. It is for programs
// that cannot use a Unix socket. Requests need the token from [CommandPort.Renew]. They may read, write
// entries and report processing steps, but not start operations such as a switchover. All methods are safe to call on
// a nil CommandPort.
type CommandPort struct {
	listener net.Listener
	token    tokenHash
	issued   atomic.Value // the last result of Renew, as a string
}

// CommandPID is the placeholder process id that [Waiter.Wait] receives for requests through the
// [CommandPort]. A TCP connection does not reveal the caller's real process id.
const CommandPID = -1

// ListenCommand opens a [CommandPort]. The port rejects all requests until Renew is called.
func ListenCommand() (*CommandPort, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	return &CommandPort{listener: netutil.LimitListener(l, maxConns)}, nil
}

// URL returns the URL at which the command can use the API, or "" if there is no port.
func (p *CommandPort) URL() string {
	if p == nil {
		return ""
	}
	return "http://" + p.listener.Addr().String()
}

// Renew returns a new token for the command. From then on the old token is rejected.
func (p *CommandPort) Renew() string {
	if p == nil {
		return ""
	}
	token := rand.Text()
	p.token.set(token)
	p.issued.Store(token)
	return token
}

// Token returns the present token, or "" if there is none yet.
func (p *CommandPort) Token() string {
	if p == nil {
		return ""
	}
	token, _ := p.issued.Load().(string)
	return token
}

// Close closes the port. Call it only if the port was not passed to a running [Server], which closes the port
// itself.
func (p *CommandPort) Close() {
	if p != nil {
		_ = p.listener.Close()
	}
}

// restrict wraps next with the access check of the port. A request needs the current token, and must not move
// mastership.
func (p *CommandPort) restrict(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !p.token.isIn(r):
			detail := "this request needs the API token that the instance passed to its current command"
			if r.Header.Get("Authorization") != "" {
				detail = "the API token is wrong: the instance has passed another one to its current command"
			}
			apihttp.WriteProblem(w, &admin.Error{
				Kind:   admin.KindUnauthorized,
				Detail: detail,
				Mend:   "send the header Authorization: Bearer $INTERLOK_HA_API_TOKEN",
			})
		case !isReadOnly(r.Method) && !changesOnlyData(r.URL.Path) && r.URL.Path != declarePath:
			apihttp.WriteProblem(w, &admin.Error{
				Kind:   admin.KindForbidden,
				Detail: "this API token allows only reading, writing entries and reporting steps",
				Mend:   "use the Unix socket",
			})
		default:
			r.RemoteAddr = strconv.Itoa(CommandPID)
			next.ServeHTTP(w, r)
		}
	})
}

// changesOnlyData reports whether a request to this path can change only entries and messages.
func changesOnlyData(path string) bool {
	hooks := path == "/v1/steps" || strings.HasPrefix(path, admin.DeliveriesPrefix)
	messages := hooks || strings.HasPrefix(path, admin.FlowPrefix)
	return messages || path == "/v1/cache" || strings.HasPrefix(path, "/v1/cache/")
}
