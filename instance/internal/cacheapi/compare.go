package cacheapi

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/protocol"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// Compare compares the copies that all instances have of a cache. The result also lists the instances that
// have not answered, and names each peer as the status does.
func (a API) Compare(ctx context.Context, name string) (*cachetypes.Comparison, error) {
	n, err := a.cacheNamed(name)
	if err != nil {
		return nil, err
	}

	comparison, err := n.Compare(ctx)
	if err != nil {
		return nil, apierror.New(admin.KindRefused,
			fmt.Sprintf("%s cannot be compared: %s", name, apierror.DetailOfCache(err)), "")
	}

	comparison.Copies = matchCopies(comparison.Copies, a.cfg.Status())
	return comparison, nil
}

// matchCopies gives the copies the names that their instances have in the status. It appends a copy with an error for
// each instance of the status whose cache was not compared.
func matchCopies(copies []cachetypes.ComparedCopy, status admin.Status) []cachetypes.ComparedCopy {
	addUnreached := func(name string) {
		copies = append(copies, cachetypes.ComparedCopy{Instance: name, Fault: "its cache is not heard of"})
	}
	isListed := func(name string) bool {
		return slices.ContainsFunc(copies, func(c cachetypes.ComparedCopy) bool { return c.Instance == name })
	}

	for _, name := range status.Missing {
		if !isListed(name) {
			addUnreached(name)
		}
	}

	// In protocol 3.3 the status names a peer by its address, while its cache has failover.name.
	byAddress := status.Settings.Design == string(config.Design33)
	var unmatched []admin.Peer
	for _, peer := range status.Peers {
		i := slices.IndexFunc(copies, func(c cachetypes.ComparedCopy) bool { return c.ID == peer.ID })
		switch {
		case byAddress && i >= 0:
			copies[i].Instance = peer.Name
		case byAddress && isJava(peer): // a Java instance has no copy that could be compared
		default:
			unmatched = append(unmatched, peer)
		}
	}

	// An unmatched peer whose name is already listed is normally an earlier process of the same instance. In protocol
	// 3.3, however, two running peers can have the same address.
	for _, peer := range unmatched {
		isAnotherInstance := byAddress && peer.State != "silent"
		if isAnotherInstance || !isListed(peer.Name) {
			addUnreached(peer.Name)
		}
	}
	return copies
}

// isJava reports whether a peer in protocol 3.3 is an instance of the original Interlok.
func isJava(peer admin.Peer) bool {
	var id heartbeat.InstanceID
	decoded, _ := hex.DecodeString(peer.ID) // the status has encoded it
	copy(id[:], decoded)
	return protocol.IsJava(id)
}
