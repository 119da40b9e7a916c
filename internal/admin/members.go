package admin

import (
	"context"
	"net/http"
)

// Members lists the instances that belong to the cluster, including the silent ones. In a cluster without a quorum it
// lists only the instances that are in contact.
type Members struct {
	Members []Member `json:"members"`
}

// Member describes an instance as it was at the last contact.
type Member struct {
	Name string `json:"name"`
	// Address is the host and port from which its heartbeats come.
	Address string `json:"address"`
	// Vote is false for a spare.
	Vote bool `json:"vote"`
	// Version is empty if it is not known.
	Version     string `json:"version"`
	LastContact Time   `json:"lastContact"`
	// Live reports whether the member is in contact with the responding instance now.
	Live bool `json:"live"`
}

// memberStore is a [Node] that stores the members.
type memberStore interface {
	Members() Members
	RemoveMember(ctx context.Context, name string, confirmed bool) error
}

type removeMemberBody struct {
	Name string `json:"name"`
	// Yes confirms the removal of a running member that no spare can replace.
	Yes bool `json:"yes,omitempty"`
}

var errNoMemberStore = &Error{Kind: KindRefused, Detail: "this instance stores no members"}

func (a *api) members(http.ResponseWriter, *http.Request) (any, error) {
	node, ok := a.Node.(memberStore)
	if !ok {
		return nil, errNoMemberStore
	}
	return node.Members(), nil
}

func (a *api) removeMember(ctx context.Context, body removeMemberBody) (any, error) {
	node, ok := a.Node.(memberStore)
	switch {
	case body.Name == "":
		return nil, usage("name is missing", `write {"name":"c"}`)
	case !ok:
		return nil, errNoMemberStore
	}

	err := node.RemoveMember(ctx, body.Name, body.Yes)
	return node.Members(), err
}

// Members returns the members of the cluster.
func (c *Client) Members(ctx context.Context) (Members, error) {
	return call[Members](ctx, c, http.MethodGet, "/v1/members", nil)
}

// RemoveMember removes a member for good, and returns the remaining ones. A running member that no spare can replace
// is removed only if confirmed is true.
func (c *Client) RemoveMember(ctx context.Context, name string, confirmed bool) (Members, error) {
	return call[Members](ctx, c, http.MethodPost, "/v1/members/rm", removeMemberBody{Name: name, Yes: confirmed})
}
