package adminserver

import (
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

const (
	// acknowledgeTimeout limits the wait for a master and for the commit.
	acknowledgeTimeout = 10 * time.Second
	// maxClearedMessages limits Status.ClearedMessages.
	maxClearedMessages = 1000
)

// Acknowledger is an [Instance] with problems that report a past event, such as a loss of entries. They last until an
// operator acknowledges them.
type Acknowledger interface {
	Acknowledge(ctx context.Context) error
}

// messageAcknowledger is an [Instance] that also has reports about messages. Its AcknowledgeAll takes the place of
// [Acknowledger]. Both methods return the keys of the messages whose reports they have cleared. A slave forwards
// AcknowledgeMessages, and also returns the name of the master that has acted.
type messageAcknowledger interface {
	AcknowledgeAll(ctx context.Context) (cleared []string, _ error)
	AcknowledgeMessages(ctx context.Context, keys []string) (cleared []string, master string, _ error)
}

func (a *api) acknowledge(ctx context.Context, _ struct{}) (any, error) {
	switch node := a.Node.(type) {
	case messageAcknowledger:
		return a.respondCleared(func() ([]string, error) { return node.AcknowledgeAll(ctx) })
	case Acknowledger:
		return a.respondCleared(func() ([]string, error) { return nil, node.Acknowledge(ctx) })
	}
	return nil, &admin.Error{Kind: admin.KindRefused, Detail: "this instance has no problems that can be acknowledged"}
}

func (a *api) acknowledgeMessages(ctx context.Context, body admin.AcknowledgeBody) (any, error) {
	if len(body.IDs) == 0 || slices.Contains(body.IDs, "") {
		return nil, admin.Usage("an id is missing or empty",
			a.target().Sprintf("name each message as %s does", shell.Interlok("status")))
	}

	node, ok := a.Node.(messageAcknowledger)
	if !ok {
		return nil, &admin.Error{
			Kind:   admin.KindRefused,
			Detail: "this instance has no messages that can be acknowledged",
		}
	}

	ctx, cancel := context.WithTimeout(ctx, acknowledgeTimeout)
	defer cancel()

	var master string
	s, err := a.respondCleared(func() (keys []string, err error) {
		keys, master, err = node.AcknowledgeMessages(ctx, body.IDs)
		return keys, err
	})
	s.ClearedBy = master
	return s, err
}

// target returns the cluster on which the command in a hint acts.
func (a *api) target() shell.Target { return shell.Installed(a.Node.Status().Cluster) }

// respondCleared calls acknowledge, and returns the status together with what that call has cleared.
func (a *api) respondCleared(acknowledge func() (keys []string, _ error)) (admin.Status, error) {
	before := a.Node.Status()
	keys, err := acknowledge()

	s := statusWithoutNils(a.Node.Status())
	s.ClearedCount = len(keys)
	s.ClearedMessages = keys[:min(len(keys), maxClearedMessages)]

	left := slices.Concat(s.Problems, s.Advice)
	for _, f := range slices.Concat(before.Problems, before.Advice) {
		stays := slices.ContainsFunc(left, func(other admin.Finding) bool { return other.Code == f.Code })
		if !stays && !slices.Contains(s.Cleared, f.Code) {
			s.Cleared = append(s.Cleared, f.Code)
		}
	}
	return s, err
}
