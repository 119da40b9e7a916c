package main

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/systemd"
)

func TestNoUnitIsAddedToAMixedCluster(t *testing.T) {
	for _, tt := range []struct {
		own, peer, unit  string
		witness, refused bool
	}{
		{own: "0.13.0", peer: version, unit: "new.service"},
		{own: "0.13.0", peer: "0.2.0", unit: "new.service", refused: true},
		{own: "0.2.0", peer: "0.13.0", unit: "new.service", refused: true},
		{own: "0.13.0", peer: "0.2.0", unit: "new.service", witness: true},
		{own: "0.2.0", peer: "0.2.0", unit: "web.service"},
	} {
		err := refuseMixedReleases(admin.Status{
			Instance: admin.Instance{Version: tt.own},
			Peers:    []admin.Peer{{Version: tt.peer, Candidate: new(!tt.witness)}},
			Workload: &admin.Workload{Command: []string{"interlok-ha", "unit", "run", "web.service"}},
		}, []systemd.Member{{Root: tt.unit}})
		if (err != nil) != tt.refused {
			t.Errorf("%+v: the error is %v, want a refusal: %v", tt, err, tt.refused)
		}
	}
}
