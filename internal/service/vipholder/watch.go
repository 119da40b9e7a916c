package vipholder

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

// This file finds out who answers for the floating addresses on the network. It only observes.

const (
	// answerTimeout is how long [Probe] waits for answers.
	answerTimeout = time.Second
	// roundTime is the time from one round of probes to the next. Answers count until the round ends.
	roundTime = 2 * time.Second
	// roundSize is how many addresses are probed in one round. It limits the broadcasts that a long list causes.
	roundSize = 100
	// rivalRounds is how many probes in a row have to agree before another machine is reported as answering for an
	// address, and also before that report is withdrawn. One probe is not enough, because a packet can be lost, and a
	// former master that wakes from a freeze has the address for a moment.
	rivalRounds = 2
	// silentRounds is how many probes in a row have to go unanswered before an address counts as silent.
	silentRounds = 3
)

// Rival is another machine that answers for a floating address.
type Rival struct {
	Address  vip.Address
	Hardware net.HardwareAddr
}

// Silence lists the floating addresses for which the master has not answered on one interface of this machine.
type Silence struct {
	Interface string
	Addresses []netip.Addr
	Master    string // the name of the instance that had to answer
	// Stopped is true if that master had answered before. Otherwise nothing may be wrong, because routed addresses and
	// those behind isolated ports of a switch never answer a slave.
	Stopped bool
}

// traffic is what other machines have sent during a probe.
type traffic struct {
	// answers has the hardware address that answered for each address, or nil if none did. An address is missing if
	// its query could not be sent.
	answers map[vip.Address]net.HardwareAddr
	queries map[interfaceIP]bool // the addresses that other machines were looking for
}

// interfaceIP is an IP address on an interface.
type interfaceIP struct {
	ip    netip.Addr
	iface string
}

// Probe returns the other machines that answer for the addresses within a second. The error is that of the first query
// that could not be sent.
func Probe(list []vip.Address) (rivals []Rival, err error) {
	t, err := host{}.probe(list, func() { time.Sleep(answerTimeout) })
	for _, a := range list {
		if mac := t.answers[a]; mac != nil {
			rivals = append(rivals, Rival{Address: a, Hardware: mac})
		}
	}
	return rivals, err
}

// owner says which instance has to have the addresses. At most one field is set, and none while there is no master.
type owner struct {
	hold *hold  // hold is set if this instance is the owner.
	peer string // peer is the name of the owner, if that is another instance.
}

// owner returns the present owner, and how long ago it was last known to be alive.
func (h *Holder) owner() (o owner, age time.Duration) {
	o.hold = h.hold.Load()
	if o.hold == nil {
		o.peer, age = h.cfg.Master()
	}
	return o, age
}

// findings is the result of a round of probes.
type findings struct {
	owner    owner
	rivals   []Rival
	silences []Silence
}

// Rivals returns the other machines that answer for the addresses while they are held here.
func (h *Holder) Rivals() []Rival {
	if f := h.found.Load(); f != nil && f.owner.hold == h.hold.Load() {
		return f.rivals
	}
	return nil
}

// Silences returns the addresses at which the master does not answer. An address that has stopped answering stays in
// the list when the master changes, until it answers again. If this instance becomes master, the address stays until a
// query arrives on its interface, because the cause may be on this machine.
func (h *Holder) Silences() []Silence {
	if f := h.found.Load(); f != nil {
		return f.silences
	}
	return nil
}

// Watch probes for the addresses until ctx ends, and then returns nil.
func (h *Holder) Watch(ctx context.Context) error {
	w := &watcher{}
	for _, a := range h.cfg.Addresses {
		w.records = append(w.records, &addressRecord{Address: a, answered: map[string]bool{}})
	}
	for ctx.Err() == nil {
		h.round(ctx, w)
		h.found.Store(w.findings())
	}
	return nil
}

// round probes for some of the addresses, and records the results.
func (h *Holder) round(ctx context.Context, w *watcher) {
	before, _ := h.owner()
	w.setOwner(before)
	if before == (owner{}) {
		timing.Sleep(ctx, roundTime/2)
		return
	}

	// An address whose query cannot be sent gets no result, and a broken interface is reported by Unfit.
	t, _ := h.sys.probe(w.nextAddresses(), func() { timing.Sleep(ctx, roundTime) })
	after, age := h.owner()
	if w.setOwner(after) || ctx.Err() != nil { // The addresses may have been moving during the probe.
		return
	}

	for _, r := range w.records {
		mac, wasSent := t.answers[r.Address]
		if !wasSent {
			continue
		}
		if mac == nil && age > roundTime { // the master may have died before the query, and its lease may be long
			continue
		}
		if w.owner.hold == nil {
			r.noteAsSlave(w.owner.peer, mac != nil)
			continue
		}

		isNewRival := r.noteAsMaster(mac)
		if isNewRival {
			h.cfg.Log.Error().Stringer("address", r.Address).Stringer("by", mac).Msg("The floating address is in use " +
				"elsewhere too; check whether another machine or another cluster is configured with it")
		}
	}

	if w.owner.hold != nil {
		w.noteQueries(t.queries)
	}
}

// watcher has the state of [Holder.Watch].
type watcher struct {
	owner     owner
	records   []*addressRecord
	nextIndex int // the index of the record with which the next round begins
}

// addressRecord is what the probes have shown about one address.
type addressRecord struct {
	vip.Address
	contradictions int              // contradictions counts the latest results that contradict the fields below.
	rival          net.HardwareAddr // rival is the machine that answers although this instance is master.
	// silentMaster is the master that did not answer. It is empty if the address is not silent.
	silentMaster string
	// answered has the names of the masters that have answered since this instance started. Each master is judged
	// separately, because only some machines may share a link with this one.
	answered map[string]bool
}

// hasStopped reports whether the master that does not answer has answered before.
func (r *addressRecord) hasStopped() bool { return r.answered[r.silentMaster] }

// setOwner records the present owner, and reports whether it has changed. If so, it discards the results that applied
// only to the previous owner.
func (w *watcher) setOwner(now owner) (changed bool) {
	if now == w.owner {
		return false
	}

	w.owner = now
	for _, r := range w.records {
		r.contradictions = 0
		r.rival = nil
		if !r.hasStopped() {
			r.silentMaster = ""
		}
	}
	return true
}

// nextAddresses returns the addresses for the next round of probes: the next roundSize ones, and those whose last
// result needs confirmation.
func (w *watcher) nextAddresses() (list []vip.Address) {
	n := len(w.records)
	for i := range n {
		if r := w.records[(w.nextIndex+i)%n]; i < roundSize || r.contradictions > 0 {
			list = append(list, r.Address)
		}
	}
	w.nextIndex = (w.nextIndex + roundSize) % max(n, 1)
	return list
}

// noteAsMaster records the result of a probe while this instance is master. mac is the other machine that has answered
// for the address, or nil. A rival appears or disappears only after rivalRounds such results in a row. noteAsMaster
// reports whether a rival has just appeared.
func (r *addressRecord) noteAsMaster(mac net.HardwareAddr) (isNew bool) {
	isNew = mac != nil && r.rival == nil
	r.contradictions++
	if (mac == nil) != (r.rival == nil) && r.contradictions < rivalRounds {
		return false
	}

	r.contradictions = 0
	r.rival = mac
	return isNew
}

// noteAsSlave records whether the named master has answered for the address. After silentRounds probes in a row without
// an answer, the address counts as silent.
func (r *addressRecord) noteAsSlave(master string, hasAnswered bool) {
	switch {
	case hasAnswered:
		r.contradictions = 0
		r.silentMaster = ""
		r.answered[master] = true
	case r.silentMaster != "": // The silence is already recorded.
	case r.contradictions+1 < silentRounds:
		r.contradictions++
	default:
		r.contradictions = 0
		r.silentMaster = master
	}
}

// noteQueries lets a master withdraw the reports of silent addresses that it made as a slave. Such a silence may have
// meant that this machine's own interface receives nothing. A query for a floating address that arrives on the
// interface disproves that, so the reports for that interface end.
func (w *watcher) noteQueries(queries map[interfaceIP]bool) {
	reached := map[string]bool{}
	for _, r := range w.records {
		if queries[interfaceIP{r.Prefix.Addr(), r.Interface}] {
			reached[r.Interface] = true
		}
	}

	for _, r := range w.records {
		if reached[r.Interface] {
			r.silentMaster = ""
		}
	}
}

// findings returns the present rivals, and the silent addresses grouped by interface and master.
func (w *watcher) findings() *findings {
	f := &findings{owner: w.owner}
	for _, r := range w.records {
		if r.rival != nil {
			f.rivals = append(f.rivals, Rival{Address: r.Address, Hardware: r.rival})
		}

		if r.silentMaster == "" {
			continue
		}

		i := slices.IndexFunc(f.silences, func(s Silence) bool {
			return s.Interface == r.Interface && s.Master == r.silentMaster && s.Stopped == r.hasStopped()
		})
		if i < 0 {
			i = len(f.silences)
			added := Silence{Interface: r.Interface, Master: r.silentMaster, Stopped: r.hasStopped()}
			f.silences = append(f.silences, added)
		}
		f.silences[i].Addresses = append(f.silences[i].Addresses, r.Prefix.Addr())
	}
	return f
}
