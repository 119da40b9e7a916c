package adminserver

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

const (
	declarePath = "/v1/service"
	maxReason   = 2048 // bytes
)

// Declarer is an [Instance] whose command can declare its state. pid is the calling process, or [CommandPID].
type Declarer interface {
	Declare(pid int, d admin.Declaration) (admin.DeclarationAnswer, error)
}

func (a *api) declare(w http.ResponseWriter, r *http.Request) (any, error) {
	var d admin.Declaration
	if err := readBody(w, r, &d); err != nil {
		return nil, err
	}

	node, ok := a.Node.(Declarer)
	pid, err := callerPID(r)
	switch {
	case !slices.Contains([]string{
		admin.DeclaredStarting, admin.DeclaredStarted, admin.DeclaredFailed, admin.DeclaredStopping,
	}, d.State):
		return nil, admin.Usage(fmt.Sprintf("state is %.64q", d.State), "write starting, started, failed or stopping")
	case len(d.Reason) > maxReason:
		return nil, admin.Usage(fmt.Sprintf("reason has %d bytes", len(d.Reason)),
			fmt.Sprintf("send at most %d", maxReason))
	case !ok || err != nil:
		return nil, &admin.Error{
			Kind:   admin.KindRefused,
			Detail: "only the command started by this instance may declare its state",
		}
	}

	return node.Declare(pid, d)
}
