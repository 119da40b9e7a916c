package members

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

func TestTheElectionGetsTheRemovalsAndTheDigest(t *testing.T) {
	gone := election.Removal{Member: announce.Machine{Mark: 1}, Final: true, List: announce.Version{Epoch: 3, N: 4}}
	list := statedir.List{Removals: []statedir.Removal{
		{Member: statedir.Member{ID: gone.Member}, Final: gone.Final, List: gone.List},
	}}

	got := ForElection(list)
	if got.Digest != list.Digest() || !slices.Equal(got.Removals, []election.Removal{gone}) {
		t.Errorf("the election gets %+v, want the digest %d and the removal %+v", got, list.Digest(), gone)
	}
}
