package instance

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/election/position"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/listen"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// findings is a list of problems or recommendations. Each has a code for scripts and alerts, a subject such
// as a peer's name, and a sentence for people.
type findings []admin.Finding

func (l *findings) add(when bool, code, of, format string, args ...any) {
	if when {
		*l = append(*l, admin.Finding{Code: code, Of: of, Text: fmt.Sprintf(format, args...)})
	}
}

// keyOf returns the part of a problem that identifies it. The text is left out, because it can change while
// the problem lasts.
func keyOf(p admin.Finding) admin.Finding { return admin.Finding{Code: p.Code, Of: p.Of} }

func (l findings) has(key admin.Finding) bool {
	return slices.ContainsFunc(l, func(p admin.Finding) bool { return keyOf(p) == key })
}

// problems returns all present problems of this instance and the cluster, as status shows them.
func (n *Node) problems(v election.View) []admin.Finding {
	lasting := *n.lasting.Load()
	otherKey := findings(lasting).has(admin.Finding{Code: admin.ProblemKey})
	var l findings
	l.add(v.Fault != "", admin.ProblemFault, "", "%s", v.Fault)
	l.add(v.Unsaved, admin.ProblemFault, "",
		"the state directory cannot be written, so a restart would forget the epoch and a drain: is the disk full?")
	if why := n.fence.failed.Load(); why != nil {
		l.add(true, admin.ProblemFence, "", "this master does not start its work until the previous master is fenced, and failover.fence.command fails: %s", *why)
	}
	missing := v.NoMajority
	if otherKey { // do not advise to use force: an instance with another key may be master already
		missing = strings.TrimSuffix(missing, election.ByForce)
	}
	if q := n.s.Election.Quorum; missing != "" && !v.Agreed && v.Needed > q {
		heard, _, _ := strings.Cut(missing, ",")
		missing = fmt.Sprintf("%s, and the first master of a new cluster needs %d: start the other instances, or wait: %v after the start %d votes are enough",
			heard, v.Needed, n.s.Election.AloneWait, q)
	}
	l.add(missing != "", admin.ProblemQuorumLost, "", "%s", missing)
	l.add(v.Unsure && !roles.IsMaster(v.State) && v.Follow.Instance.IsZero(), admin.ProblemQuorumLost, "",
		"this voter has lost its saved state, and may have given its vote to a master before: it does not vote until there is a master again; if surely no other instance works: promote --force")
	why := n.noCandidateAlarm(v)
	l.add(why != "" && v.Fault == "" && !n.positions(), admin.ProblemNoMaster, "", "%s", why)
	l.add(v.Isolated && otherKey, admin.ProblemNoMaster, "", "no heartbeats arrive any more from a peer with the same key as this instance")
	l.add(v.Isolated && !otherKey, admin.ProblemNoMaster, "", "no heartbeats of other instances arrive any more; if the others are really gone: promote --force")
	l.add(n.stuck.Load(), admin.ProblemInterface, "",
		"the network interface no longer has the address %v, and the cache does not listen at the new address yet: the log says why", n.own.Load())
	if n.positions() {
		l.add(v.Unhealthy && !roles.IsMaster(v.State), admin.ProblemFault, "", "this instance sends no pings and cannot become master: %s", firstText(n.explainOwn(v, v.Why)))
		l.add(v.Unhealthy && v.Pause != "" && roles.IsMaster(v.State), admin.ProblemFault, "", "if this instance lost mastership now, it could not become master again: %s", v.Pause)
		late := n.direct != nil && time.Since(n.started) > n.s.Ping.Timeout
		for _, name := range n.cacheEpochs.strangers(v.Peers) {
			l.add(late, admin.ProblemUnresolved, name,
				"no ping of %s arrives, although its cache can be reached: each of the two instances has to be in failover.tcp.peers of the other", name)
		}
		l.add(late && n.listen.Accepted() == 0, admin.ProblemUnresolved, "",
			"no ping has arrived since the start: if another instance runs, it may be master too; add %s to its failover.tcp.peers", n.address)
	}
	return append(slices.Clone(lasting), l...) // the problems that have lasted for a while come first, because they can be the cause of the others
}

// networkFacts holds the observations about the network and the peers that election.View does not contain.
type networkFacts struct {
	heard      listen.Heard
	unresolved []string // names in failover.peers for which no address was found
	carrier    bool
	received   uint64 // number of packets from other instances since the start
	cache      cache.Status
}

// transientProblems returns the current problems that often go away by themselves. The caller reports only
// those that persist.
func (n *Node) transientProblems(v election.View, a networkFacts) (l findings) {
	master, follows := roles.IsMaster(v.State), !v.Follow.Instance.IsZero()
	l.add(v.State != heartbeat.StateListening && !master && !follows && v.Fault == "" && v.NoMajority == "" && !v.Isolated && v.Maintenance == 0,
		admin.ProblemNoMaster, "", "no master is known")
	needed := n.s.Election.Quorum
	remedy := fmt.Sprintf("start more instances until %d votes are present at the same time, or name the voters on each instance: failover.voters = a;b;c", needed+1)
	if v.Votes > needed {
		remedy = "upgrade the instances of an earlier release"
	} else if n.witness.err() != nil {
		remedy = "they will agree once the database gives its vote"
	}
	l.add(needed > 1 && !v.Agreed && (master || follows) && len(n.s.Election.Voters) == 0, admin.ProblemVoters, "",
		"the instances have not agreed on the voters yet, so %d instances that are cut off from the others could elect a second master: %s", needed, remedy)
	l.add(needed > 1 && v.Votes == needed && v.NoMajority == "", admin.ProblemRedundancy, "",
		"one more failure stops the service: %d votes are present, and a master needs all of them", v.Votes)
	unfit, all := n.allSlavesUnready(v, ^heartbeat.ReasonCopying)
	l.add(master && all && len(unfit) > 0, admin.ProblemRedundancy, "heirs", "one more failure stops the service: no other instance can do the work now (%s)", strings.Join(unfit, ", "))
	l.add(master && v.Votes < needed, admin.ProblemQuorumLost, "",
		"this instance is master by promote --force, with %d of the %d votes that a master needs: the other instances could elect another master", v.Votes, needed)
	look := ":"
	if !slices.ContainsFunc(v.Peers, func(p election.PeerView) bool { return p.Age < n.s.Down() }) {
		look = ", and no heartbeats of other instances arrive: check this machine's own network first; otherwise"
	}
	for _, name := range v.Missing {
		l.add(a.carrier, admin.ProblemMemberGone, name, "%s is gone without a goodbye%s start it again; if it will not return: interlok-ha forget %[1]s", name, look)
	}
	l.add(n.fence.waiting() && n.fence.failed.Load() == nil, admin.ProblemFence, "slow", "this master does not start its work until the previous master is fenced, and failover.fence.command still runs")
	m := roles.Followed(v)
	l.add(m.Why.Has(notWorking), admin.ProblemStandby, m.Name, "the service does not work on the master %s: %s", m.Name, firstText(explain(m.Why&notWorking)))
	l.add(master && !n.health.Passed(), admin.ProblemStandby, "health", "the service does not work yet: no health check has passed since this instance is master")
	err := n.witness.err()
	l.add(err != nil && v.State != heartbeat.StateListening, admin.ProblemWitness, "", "the witness has no vote: %v", err)
	names := map[string]bool{n.s.Name: true}
	for _, p := range v.Peers {
		if p.Age >= n.s.Down() {
			continue
		}
		// After an instance is killed and restarted, its old and new process briefly appear under one name.
		l.add(names[p.Name], admin.ProblemClone, p.Name, "two running instances have the name %s, one of them at %v: give one of them another failover.name", p.Name, p.Addr)
		names[p.Name] = true
		l.add(p.Quorum > 0 && needed > 0 && p.Quorum != needed, admin.ProblemQuorumDiffers, p.Name,
			"%s has failover.quorum=%d, and this instance %d: set the same value on all instances, otherwise there can be two masters", p.Name, p.Quorum, needed)
		l.add(roles.IsMaster(p.State) && (master || p.ID != v.Follow.Instance), admin.ProblemTwoMasters, p.Name, "%s is master too, at %v", p.Name, p.Addr)
		copies := slices.ContainsFunc(a.cache.Followers, func(f cache.Follower) bool {
			return f.Instance == cache.InstanceID(p.ID) && (f.InStep || f.Silent < n.s.Down())
		})
		l.add(master && !copies && p.Confirmed && !roles.IsMaster(p.State), admin.ProblemCacheUnreachable, p.Name,
			"nothing is replicated to %s, because it cannot reach %v by TCP and UDP; failover.cache.bind sets a fixed port", p.Name, a.cache.Addr)
	}
	f := a.cache.Following
	indirect := f.Reign.Instance != cache.InstanceID(v.Follow.Instance)
	l.add(!master && follows && indirect, admin.ProblemCacheUnreachable, "",
		"no heartbeats of the master arrive here, although others receive them: its cache is not copied")
	l.add(!master && follows && !indirect && !f.Connected, admin.ProblemCacheUnreachable, "",
		"the master's cache at %v cannot be reached: open this port for TCP and UDP; failover.cache.bind sets a fixed port", f.Addr)
	alone, multicast := v.NoMajority != "" || master && needed == 0 && n.s.Network.Interface != "lo", len(n.s.Network.Peers) == 0
	strangers := a.heard.Stranger < n.s.Down()
	l.add(multicast && alone && a.received == 0 && !strangers, admin.ProblemMulticast, "",
		"no heartbeats of other instances have arrived since the start: do the others run, with the same failover.cluster? Without multicast, as in most clouds, name them in failover.peers")
	l.add(multicast && len(v.Peers) > 0 && a.heard.Group > 2*n.s.Down() && a.heard.Alone < n.s.Down(), admin.ProblemMulticast, "",
		"heartbeats of the peers arrive by unicast only: does the switch forward the multicast group %v? (IGMP snooping needs a querier.) Otherwise name the peers in failover.peers", n.s.Network.Group)
	l.add(strangers, admin.ProblemKey, "",
		"an instance of this cluster at %v has another key, or none: give all instances the same failover.key.file", a.heard.From)
	l.add(len(a.unresolved) > 0, admin.ProblemUnresolved, "", "no address was found for these names in failover.peers: %s", strings.Join(a.unresolved, ", "))
	l.add(!a.carrier, admin.ProblemInterface, "", "no network interface of the heartbeats has a carrier")
	return l
}

// upkeepProblems returns the problems that call for routine maintenance: a certificate that expires soon, or
// a peer that runs another version.
func (n *Node) upkeepProblems(v election.View, about func(cache.InstanceID) string, certExpiry time.Time) (l findings) {
	l.add(!certExpiry.IsZero() && time.Until(certExpiry) < 14*24*time.Hour, admin.ProblemCertificate, "",
		"the certificate of the HTTP API expires on %s: replace the file that failover.admin.tls.cert names", certExpiry.Format(time.DateOnly))
	for _, p := range v.Peers {
		version, _ := parseAbout(about(cache.InstanceID(p.ID)), p.Addr.Addr())
		l.add(version != "" && n.o.Version != "" && version != n.o.Version, admin.ProblemVersion, p.Name,
			"%s has run version %s for a day, and this instance %s: upgrade all instances", p.Name, version, n.o.Version)
	}
	return l
}

// begun maps each present problem, as keyOf identifies it, to the time at which it was first seen.
type begun map[admin.Finding]time.Time

// lasting returns the current problems that have existed for at least minAge. A version mismatch is returned
// only after a day, because an upgrade takes time. The result is never nil, so that it is a list in JSON.
func (b begun) lasting(now findings, at time.Time, minAge time.Duration) []admin.Finding {
	maps.DeleteFunc(b, func(key admin.Finding, _ time.Time) bool { return !now.has(key) })
	list := findings{}
	for _, p := range now {
		if b[keyOf(p)].IsZero() {
			b[keyOf(p)] = at
		}
		if age := at.Sub(b[keyOf(p)]); age >= minAge && (p.Code != admin.ProblemVersion || age >= 24*time.Hour) {
			list = append(list, p)
		}
	}
	return list
}

// watchProblems periodically checks for problems and logs when one begins or ends, until ctx ends. It stores
// the problems that have lasted for a while in n.lasting.
func (n *Node) watchProblems(ctx context.Context) error {
	since, logged := begun{}, map[admin.Finding]string{}
	var preferred time.Time // when the preferred machine became ready to be master; see failBack
	return n.watchElection(ctx, max(time.Second, n.s.Every()), func(v election.View) {
		var now findings
		long, copies := n.s.Down(), n.cache.Status()
		n.cache.SetAbout(n.o.Version + " " + n.admin.URL())
		if n.positions() {
			if roles.IsMaster(v.State) { // compare the epochs again, because cacheEpochs ignores events that come too soon after it has begun a new term
				n.cacheEpochs.observe(cache.Event{Type: cache.EventDeposed})
			}
			now, long = n.slaveConflicts(v), time.Minute
		} else {
			now = n.transientProblems(v, networkFacts{n.listen.Heard(), n.broadcast.Unresolved(), n.links.Carrier(), n.listen.Accepted(), copies})
		}
		now = append(now, n.upkeepProblems(v, n.cache.About, n.admin.CertificateEnds())...)
		preferred = n.failBack(v, preferred)
		if w, ok := n.work.(*command); ok {
			now = append(now, w.look(v.Why)...)
		}
		for _, own := range n.explainOwn(v, n.unready(v)) {
			i := slices.IndexFunc(reasons[:], func(r reason) bool { return r.code == own.Code })
			now.add(reasons[i].problem != "", reasons[i].problem, own.Code, "this instance cannot do the work well: %s", own.Text)
		}
		now.add(copies.DiskFault != "", admin.ProblemDisk, "", "this copy of the cache is not kept on disk, and is lost if all instances stop: %s", copies.DiskFault)
		for _, c := range copies.Caches {
			now.add(copies.Master && c.InFlight >= n.s.Cache.MaxInFlight-n.s.Cache.MaxInFlight/20, admin.ProblemInFlight, c.Spec.Name,
				"%d entries of %s are in flight, and beyond %d new ones are refused: finish those that nobody works on (interlok-ha cache in-flight --older-than 1h), or raise failover.cache.max.in.flight",
				c.InFlight, c.Spec.Name, n.s.Cache.MaxInFlight)
		}
		if copies.Master && slices.ContainsFunc(copies.Caches, func(c cache.NamedStatus) bool { return c.Orphans > 0 && c.InFlight > 0 }) {
			left := len(slices.DeleteFunc(n.mirror.InFlight(), func(m mirror.Message) bool { return !m.Diverged || n.mirror.Runs(m.ID) }))
			now.add(left > 0, admin.ProblemInFlight, "diverged", "nobody works on messages that another master began while the network was split (%d of them): "+
				"interlok-ha cache in-flight lists them; make the service read that list again, for example by a switchover", left)
		}
		now.add(copies.Short, admin.ProblemMemory, "copy", "the master's cache does not fit into failover.cache.max.bytes here, so this instance has no copy: raise it, or, on a witness, set failover.cache.copy=false")
		total, released, _ := ownMemory()
		used, most := total-released, uint64(cache.MemoryLimit())
		now.add(used > most/5*4, admin.ProblemMemory, "", "this process uses %d MiB of memory, and the kernel ends it at %d MiB: lower failover.cache.max.bytes, or allow it more memory", used>>20, most>>20)
		for _, file := range n.cache.SetAside() {
			now.add(true, admin.ProblemDisk, file, "%s has entries that could not be loaded: interlok-ha cache import <%[1]s, then remove the file", file)
		}
		n.lasting.Store(new(since.lasting(now, time.Now(), long)))
		n.logProblems(n.problems(v), logged)
	})
}

// logProblems logs the problems that have begun or ended since its last call. Between calls, it keeps the
// texts of the ongoing problems in the given map.
func (n *Node) logProblems(now findings, logged map[admin.Finding]string) {
	for _, p := range now {
		if logged[keyOf(p)] == "" {
			logged[keyOf(p)] = p.Text
			n.o.Log.Warn().Str("problem", p.Code).Msg(p.Text)
		}
	}
	for key, text := range logged {
		if !now.has(key) {
			delete(logged, key)
			n.o.Log.Info().Str("problem", key.Code).Msg("No longer: " + text)
		}
	}
}

// advice returns recommendations for settings that work but could be safer.
func (n *Node) advice(v election.View) []admin.Finding {
	where, keys := "network", len(n.s.Keys) > 0
	if n.s.Network.Interface == "lo" {
		where = "machine"
	}
	var l findings
	if n.positions() {
		l.add(true, admin.AdviceKeyUnset, "", "the 3.3 design has no key: anyone on this %s can take mastership", where)
		l.add(roles.IsMaster(v.State) && n.javaNext(v), admin.AdviceJavaNext, "", "%s", position.JavaNext(n.s.Ping.Timeout))
		return l
	}
	l.add(!keys, admin.AdviceKeyUnset, "", "no key: anyone on this %s can take mastership", where)
	l.add(keys && !n.authenticated.Load(), admin.AdviceKeyUnset, "",
		"heartbeats without a signature are accepted too: anyone on this %s can take mastership until the word none is removed from the key file", where)
	l.add(n.s.Election.Quorum == 0, admin.AdviceQuorumUnset, "", "without failover.quorum there is a master on each side if the network splits")
	return l
}
