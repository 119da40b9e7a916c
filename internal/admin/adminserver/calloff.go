package adminserver

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// handoverCanceller is an [Instance] whose handovers can be called off while they wait.
type handoverCanceller interface {
	CancelSwitchover(ctx context.Context) error
}

func (a *api) cancelSwitchover(ctx context.Context, _ struct{}) (any, error) {
	node, ok := a.Node.(handoverCanceller)
	if !ok {
		return nil, &admin.Error{Kind: admin.KindRefused, Detail: "this instance cannot call a handover off"}
	}
	return a.respond(node.CancelSwitchover(ctx))
}
