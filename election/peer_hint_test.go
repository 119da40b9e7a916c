package election

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A hint is an address at which a peer may be. It gets one heartbeat every 5 s, and never two copies of one.
func TestHintedAddressGetsAnOccasionalHeartbeatWhileItIsSilent(t *testing.T) {
	hinted := rigAddr(0x30)
	tried := func(r *rig) { r.broadcast(heartbeat.KindHeartbeat) }
	answered := func(r *rig) { r.add("d").addr = hinted }

	for _, c := range []rigCase[int]{
		{"a new hint", 1, unchanged},
		{"a repeated hint", 1, func(r *rig) { r.addHint(hinted) }},
		{"tried 4 s ago", 0, withAll(tried, withTimePassed(4*time.Second))},
		{"tried 5 s ago", 1, withAll(tried, withTimePassed(5*time.Second))},
		{"a live peer, which gets the heartbeat anyway", 1, answered},
		{"a peer that has long been silent", 1, withAll(answered, withTimePassed(time.Minute))},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			r.addHint(hinted)
			c.vary(r)

			recipients := r.broadcast(heartbeat.KindHeartbeat).To
			copies := slices.DeleteFunc(recipients, func(a netip.AddrPort) bool { return a != hinted })
			c.check(t, "copies of the heartbeat", len(copies))
		})
	}
}

func TestInvalidHintIsIgnored(t *testing.T) {
	r := bootedRig(t)

	out := r.Step(r.now, Hint{})
	if got := out.Send[0].To; len(got) != 0 {
		t.Errorf("recipients = %v, want none", got)
	}
}

func TestNewHintReplacesTheOldestIfTheListIsFull(t *testing.T) {
	r := bootedRig(t)
	var hints []netip.AddrPort
	for i := range byte(maxHints + 1) {
		hints = append(hints, rigAddr(i))
		r.addHint(rigAddr(i))
	}

	if got := r.broadcast(heartbeat.KindHeartbeat).To; !slices.Equal(got, hints[1:]) {
		t.Errorf("recipients = %v, want %v", got, hints[1:])
	}
}
