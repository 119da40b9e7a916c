package work

import (
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// TestSuspect: the master a fell silent. The table has one other instance, which is heard now.
func TestSuspect(t *testing.T) {
	const a, newMark, other = "aaaaaaaa-0001", "aaaaaaaa-0002", "bbbbbbbb-0001"
	const here, there = "192.0.2.1", "192.0.2.9"
	const lease = time.Second
	old := admin.Term{Instance: "a", ID: "1", Address: here, Identity: a}
	old.To = &admin.Time{Time: time.Now().Add(-time.Hour)}
	peer := func(name string, id election.Identity, address string) election.PeerView {
		at := netip.AddrPortFrom(netip.MustParseAddr(address), 2711)
		return election.PeerView{Name: name, Identity: id, Cache: at, State: heartbeat.StateSlave}
	}
	stopping, silent := peer("a", a, here), peer("n", other, here)
	stopping.State, silent.Age = heartbeat.StateStopping, time.Minute
	neighbour := peer("n", other, here)
	neighbour.Known = 2 * time.Hour
	back, fenced := fenceDecision{isBack: true}, fenceDecision{}
	byName := fenceDecision{refusal: "another instance has its name now"}
	byAddress := fenceDecision{refusal: "n has its address now"}
	for name, tt := range map[string]struct {
		peer election.PeerView
		want fenceDecision
	}{
		"it is back":                     {peer("a", a, there), back},
		"it is back under another name":  {peer("x", a, there), back},
		"it was booted and renamed":      {peer("x", newMark, here), back},
		"it is back without an identity": {peer("a", "", here), back},
		"it is still stopping":           {stopping, fenced},
		"a clone of it runs":             {peer("x", newMark, there), fenced},
		"its successor has its address":  {peer("n", other, here), byAddress},
		"its successor has its name":     {peer("a", newMark, there), byName},
		"its successor has both":         {peer("a", newMark, here), byName},
		"a silent one had its address":   {silent, fenced},
		"another one shares its machine": {neighbour, fenced},
	} {
		v := election.View{Peers: []election.PeerView{tt.peer}, Identity: "cccccccc-0001"}
		if got := decideFence(old, liveInstances(v, "c", lease), lease); got != tt.want {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
	v := election.View{Identity: other, Cache: peer("", "", here).Cache}
	if got := decideFence(old, liveInstances(v, "n", lease), lease); got != byAddress {
		t.Errorf("the new master has the address itself: %+v", got)
	}
}
