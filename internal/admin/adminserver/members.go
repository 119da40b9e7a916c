package adminserver

import (
	"context"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// memberStore is an [Instance] that stores the members.
type memberStore interface {
	Members() admin.Members
	RemoveMember(ctx context.Context, name string, confirmed bool) error
}

var errNoMemberStore = &admin.Error{Kind: admin.KindRefused, Detail: "this instance stores no members"}

func (a *api) members(http.ResponseWriter, *http.Request) (any, error) {
	node, ok := a.Node.(memberStore)
	if !ok {
		return nil, errNoMemberStore
	}
	return node.Members(), nil
}

func (a *api) removeMember(ctx context.Context, body admin.RemoveMemberBody) (any, error) {
	node, ok := a.Node.(memberStore)
	switch {
	case body.Name == "":
		return nil, admin.Usage("name is missing", `write {"name":"c"}`)
	case !ok:
		return nil, errNoMemberStore
	}

	err := node.RemoveMember(ctx, body.Name, body.Yes)
	return node.Members(), err
}
