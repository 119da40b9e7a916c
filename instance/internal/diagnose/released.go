package diagnose

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/election/position"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/compare"
	"github.com/interlok-ha/interlok-ha/internal/escape"
	"github.com/interlok-ha/interlok-ha/internal/finding"
	"github.com/interlok-ha/interlok-ha/internal/shell"
	"github.com/interlok-ha/interlok-ha/internal/statedir"
	"github.com/interlok-ha/interlok-ha/internal/units"
	"github.com/interlok-ha/interlok-ha/internal/vipholder"
	"github.com/interlok-ha/interlok-ha/internal/volume"
	"github.com/interlok-ha/interlok-ha/witness"
)

// This file has the texts that the findings had in release 0.10.0. Logs and pipes still get them, because scripts may
// search them. The file is closed: do not change a text, and do not add one. A new finding has only its parts.

// These texts belong to the checks in addresses.go.

func releasedAddressInUse(r vipholder.Rival) finding.Part {
	return finding.Released("the machine with the hardware address %v answers for the floating address %v too, so "+
		"clients may go there: remove the address from that machine",
		r.Hardware, r.Address.Prefix.Addr())
}

func (f *Facts) releasedAddressStopped(s vipholder.Silence) finding.Part {
	own := f.Settings.Name
	since := ""
	if f.isMaster() {
		since = ", and no query for a floating address has arrived there since " + own + " took over"
	}

	return finding.Released("%s on %s stopped answering the queries that %s sends on %s%s, so clients may not reach "+
		"one of the two machines: check the cable, the switch port and the VLAN of both",
		nameAddresses(s), s.Master, own, s.Interface, since)
}

func releasedSlavesAddressFault(p election.PeerView) finding.Part {
	return finding.Released("a floating address has stopped answering the slave %s, so clients may not reach it or "+
		"the master: %s on %s names the interface, and says what to do",
		p.Name, shell.Interlok("status"), p.Name)
}

func releasedMastersAddressFault(p election.PeerView) finding.Part {
	return finding.Released("another machine answers for a floating address: %s on the master %s says why, and what "+
		"to do",
		shell.Interlok("status"), p.Name)
}

func (f *Facts) releasedSilentAddress(s vipholder.Silence) finding.Part {
	return finding.Released("%s on %s never answered the queries that %s sends on %s: unless the address is routed "+
		"or the switch isolates its ports, check that failover.address names the interface to the clients on both "+
		"machines",
		nameAddresses(s), s.Master, f.Settings.Name, s.Interface)
}

// These texts belong to the checks in cache.go.

// openPortRemedies is the advice for the case that slaves cannot reach the master's cache although its port is open.
var openPortRemedies = shell.Textf("if the port is open, look for an MTU that loses large packets; "+
	"if no slave reaches this master, run %s, which gives up the writes that only it has", shell.Interlok("switchover"))

func (f *Facts) releasedSlaveCacheUnreachable(p election.PeerView) finding.Part {
	return finding.Released("%s is not in sync, because it cannot reach %v by TCP and UDP; failover.cache.bind sets "+
		"a fixed port; %s",
		p.Name, f.Cache.Addr, openPortRemedies)
}

func (f *Facts) releasedMasterUnheard(stream cache.Following) finding.Part {
	return finding.Released("no heartbeats of the master arrive here, although %s, so its cache is not reached: "+
		"repair the network between the two machines, open failover.port for UDP, and without multicast name both in "+
		"failover.peers%s",
		f.signOfMaster(), mirroringClause(stream))
}

func releasedMasterCacheUnreachable(stream cache.Following) finding.Part {
	return finding.Released("the master's cache at %v cannot be reached: open this port for TCP and UDP; "+
		"failover.cache.bind sets a fixed port; %s%s",
		stream.Addr, openPortRemedies, mirroringClause(stream))
}

// mirroringClause returns the end of a problem's text for a slave that cannot reach the master's cache. It names the
// peer from which the slave copies the records instead, or says why no peer can serve them. It returns "" if neither
// applies.
func mirroringClause(stream cache.Following) string {
	switch {
	case stream.Through != "":
		return "; meanwhile this copy is mirrored through " + stream.Through +
			", is at most as current as the copy there, and counts for no commit"
	case stream.Stuck != "":
		return "; no peer can update this copy, because " + stream.Stuck
	}
	return ""
}

// signOfMaster returns a clause about the evidence that the master is alive although its heartbeats do not arrive.
func (f *Facts) signOfMaster() string {
	if f.Settings.Election.Witness == "" {
		return "others receive them"
	}
	if slices.ContainsFunc(f.View.Peers, f.isLive) {
		return "the witness's database or another instance shows that it lives"
	}
	return "the witness's database shows that it lives"
}

func releasedClosedPort(p election.PeerView, addr netip.AddrPort) finding.Part {
	return finding.Released("the cache of %s at %v accepts no connection from here, and a takeover may need one: "+
		"open this port for TCP and UDP",
		p.Name, addr)
}

func (f *Facts) releasedCacheNotKept() finding.Part {
	return finding.Released("this copy of the cache is not kept on disk, and is lost if all instances stop: %s",
		f.Cache.DiskFault)
}

func (f *Facts) releasedDiskWarning() finding.Part {
	return finding.Released("%s", f.Cache.DiskWarning)
}

func releasedTooManyInFlight(c cache.NamedStatus, limit int) finding.Part {
	return finding.Released("%d entries of %s are in flight, and beyond %d new ones are refused: finish those that "+
		"nobody works on (%s), or raise failover.cache.max.in.flight",
		c.InFlight+c.Parts, c.Spec.Name, limit, shell.Interlok("cache in-flight --older-than 1h"))
}

func (f *Facts) releasedAbandoned() finding.Part {
	return finding.Released("nobody works on messages that another master began while the network was split (%d of "+
		"them): %s lists them; make the service read that list again, for example by a switchover",
		f.Abandoned, shell.Interlok("cache in-flight"))
}

var releasedCopyDoesNotFit = finding.Released("the master's cache does not fit into failover.cache.max.bytes here, " +
	"so this instance receives nothing: raise it, or, on a witness, set failover.cache.copy=false")

func releasedSlaveLacksRoom(slave cache.Follower) finding.Part {
	return finding.Released("nothing is replicated to %s, because the cache does not fit into its "+
		"failover.cache.max.bytes: raise that there, or remove entries",
		slave.Name)
}

func (f *Facts) releasedMemoryIsShort() finding.Part {
	return finding.Released("this process uses %d MiB of memory, and the kernel ends it at %d MiB: lower "+
		"failover.cache.max.bytes, or allow it more memory",
		f.MemoryUsed>>20, f.MemoryLimit>>20)
}

func releasedUnloadedFiles(file string) finding.Part {
	return finding.Released("%s has entries that could not be loaded: on the master, run %s <%s, which restores only "+
		"what the cluster has lost; then remove the file",
		file, shell.Interlok("cache import"), file)
}

func (f *Facts) releasedDropped() finding.Part {
	const named = 5
	return finding.Released("inherited messages have failed (%d of them, such as %.64q), and no later master "+
		"inherits them: deliver them again, or give one up with %s",
		len(f.Dropped), f.Dropped[:min(len(f.Dropped), named)], shell.Interlok("cache rm ID"))
}

// These texts belong to the checks in clones.go.

func releasedCloneRuns(name string) finding.Part {
	return finding.Released("%s and this instance run on copies of one state directory: stop the clone, remove all "+
		"its state directories, and start it again",
		name)
}

func (f *Facts) releasedNameUnset() finding.Part {
	return finding.Released("without failover.name, %s", UnnamedText(f.Settings.Name))
}

// UnnamedText returns the warning for a container without failover.name. The parameter is its host name, which it uses
// instead.
func UnnamedText(name string) string {
	return "containers that are made anew cannot be told from those on cloned disks, which could elect a second " +
		"master in a split; set failover.name = " + name + " for this container, and a name of its own for each other"
}

// These texts belong to the checks in commit.go.

func (f *Facts) releasedCommitsStall(isCutOff bool) finding.Part {
	why := shell.Textf("too few voters have a copy that keeps up; look at their disks, at %s, "+
		"and for an MTU that loses large packets", shell.Interlok("cache stats"))
	if isCutOff {
		why = shell.Textf("no slave is connected to the cache at %v; open this port for TCP and UDP; %s",
			f.Cache.Addr, openPortRemedies)
	}

	return finding.Released("nothing has been committed for %v, so synchronous puts and fences wait: %s",
		f.Cache.Stalled.Round(time.Second), why)
}

func (f *Facts) releasedLacksCommitted() finding.Part {
	return finding.Released("this instance does not take over: %s", f.Target.AimForce(f.View.Commit.Lacking))
}

var releasedCommitsAlone = finding.Released("the master goes on alone, so no slave can take over until it has caught " +
	"up: start or repair the other copies")

func releasedCommitsInMemory(names []string) finding.Part {
	return finding.Released("entries are committed in memory only on %s: set failover.cache.commit = disk there too, "+
		"and see that the copy catches up and can be written",
		strings.Join(names, ", "))
}

// These texts belong to the checks in comparison.go.

func releasedSettingsDiffer(d compare.Difference) finding.Part {
	remedy := shell.Textf("unless that is intended, write the same on all, and restart the instances that change")
	if d.Setting == compare.KeySetting {
		remedy = shell.Textf("give all the same key file, and reload them: %s", shell.Service("reload"))
	}
	return finding.Released("%s differs: %s; %s", d.Setting, d.Text, remedy)
}

// These texts belong to the checks in crashes.go.

func (f *Facts) releasedCrashLoop() finding.Part {
	return finding.Released("the service crashes and is restarted again and again: read its log on the master %s",
		f.master().Name)
}

// These texts belong to the checks in edits.go.

func (f *Facts) releasedReloadFailed() finding.Part {
	return finding.Released("the last reload could not use %s, so the old keys and token stay in use, and this "+
		"instance could not restart; its log says what to correct; then reload it again",
		strings.Join(f.NotReloaded, " and "))
}

var releasedCertificateFailed = finding.Released("the new certificate of the HTTP API cannot be used, so the old one " +
	"stays in use; the log says what to correct in the files that failover.admin.tls.cert and failover.admin.tls.key " +
	"name")

func releasedUnreadFiles(file string) finding.Part {
	return finding.Released("%s", UnreadFileText(file))
}

// UnreadFileText returns the sentence about a file of settings that was not read.
func UnreadFileText(file string) shell.Text {
	return shell.Textf("%s was not read, because run was given no FILE, so this instance may run the service beside "+
		"the master of that file's cluster: to join it, start the instance again with %s, "+
		"followed by its present arguments", file, shell.Interlok("run", file))
}

// These texts belong to the checks in election.go.

// force is the forced promotion, and shortForce is the form that some texts have.
var (
	force      = shell.Interlok("promote --force --yes")
	shortForce = shell.Interlok("promote --force").Short()
)

var releasedRemovedButNeeded = finding.Released("this instance was removed from the cluster, and goes on until the " +
	"others can do without it")

func (f *Facts) releasedRemoved() finding.Part {
	return finding.Released("this instance was removed from the cluster: stop and disable it; to make it a member "+
		"again, %s",
		f.startAfreshAdvice())
}

func (f *Facts) releasedElectionFault() finding.Part {
	return finding.Released("%s", f.View.Fault)
}

var releasedUnsaved = finding.Released("the state directory cannot be written, so a restart would forget the epoch " +
	"and a drain: is the disk full?")

func releasedFirstMajority(heard string, v election.View, e config.Election) finding.Part {
	return finding.Released("%s, and the first master of a new cluster needs %d: start the other instances, or wait: "+
		"%v after the start %d votes are enough",
		heard, v.Needed, e.AloneWait, e.Quorum)
}

func (f *Facts) releasedVotesMissing() finding.Part { return finding.Released("%s", f.VotesMissing()) }

// VotesMissing says why there are too few votes to elect a master, or returns "" if there are enough. The election's
// text may end by advising promote --force. VotesMissing drops that advice if it could make a second master, and
// replaces it if the command should be run on another instance.
func (f *Facts) VotesMissing() string {
	if f.View.Awaits {
		return f.foundingWaitText()
	}

	text, forceHelps := causeOfMissingVotes(f.View.NoMajority)
	switch {
	case !forceHelps || f.mayMissMaster():
		return text
	case f.View.Why.Has(heartbeat.ReasonWitness):
		return text + "; " + f.witnessAdvice()
	case f.Settings.ClusterID != "":
		return f.Target.Sprintf("%s; if the missing voters surely run nowhere else, run this on %s: %s",
			text, f.furthestCandidate(), force)
	}
	return f.Target.AimForce(f.View.NoMajority)
}

// witnessAdvice says what to do about missing votes if this instance is a witness, which cannot be forced.
func (f *Facts) witnessAdvice() string {
	canWork := func(p election.PeerView) bool { return f.isLive(p) && !p.Why.Has(heartbeat.ReasonWitness) }
	if i := slices.IndexFunc(f.View.Peers, canWork); i >= 0 {
		return f.Target.Sprintf("a witness cannot become master: %s on %s says what to do",
			shell.Interlok("status"), f.View.Peers[i].Name)
	}
	return "a witness cannot become master: start a machine that can, or repair the network; " +
		`if all of them are lost for good, follow "Only the witness is left" in docs/recover.md`
}

// foundingWaitText returns the text that explains why a new instance does not found its cluster.
func (f *Facts) foundingWaitText() string {
	text := "this instance is new, and waits for all of failover.peers, or for a machine that has the cluster's " +
		"state or init's permit to found it: start them, or open the firewall; if init has just run, its machine " +
		"needs only a quorum once it has been running for " + f.Settings.Election.AloneWait.String()
	if f.Settings.Founded {
		text = "this instance is new, and waits for a machine that has the cluster's state: start one, or open the " +
			"firewall"
	}

	if f.advisesForce() {
		text += "; only if no machine has that state, begin with an empty cache: " + f.Target.Print(force)
	}
	return text
}

func (f *Facts) releasedLostVote() finding.Part {
	const text = "this voter has lost its saved state, was restored from a snapshot, " +
		"or has a new name and may be a clone: it does not vote until there is a master again"
	if f.advisesForce() {
		return finding.Released(text+"; if surely no other instance works: %s", shortForce)
	}
	return finding.Released(text)
}

func (f *Facts) releasedIsolated() finding.Part {
	text := "no heartbeats of other instances arrive any more"
	if f.advisesForce() {
		text += "; if the others are really gone: " + f.Target.Print(shortForce)
	}
	if f.Settings.Election.Quorum == 0 {
		text += "; the last machine waits if all its peers vanish together, unless failover.isolation = continue, " +
			"which is Interlok's behaviour"
	}
	if f.OtherKey {
		text = "no heartbeats arrive any more from a peer with the same key as this instance"
	}
	if f.OtherGeneration.IsValid() {
		text = "no heartbeats arrive any more from a peer with the same generation as this instance"
	}
	return finding.Released("%s", text)
}

var releasedNoMaster = finding.Released("no master is known")

func (f *Facts) releasedNoCandidate(reasons []string) finding.Part {
	_, allDrained := f.allSlavesUnready(heartbeat.ReasonDrained)
	if allDrained && f.View.Why.Has(heartbeat.ReasonDrained) {
		return finding.Released("no instance may become master, all are drained; for one of them: %s",
			shell.Interlok("resume"))
	}
	return finding.Released("no instance may become master: %s", strings.Join(reasons, ", "))
}

func (f *Facts) releasedVotersNotAgreed() finding.Part {
	e := f.Settings.Election
	remedy := shell.Textf("start more instances until %d votes are present at the same time", e.Quorum+1)
	switch {
	case f.View.Votes > e.Quorum:
		remedy = shell.Textf("upgrade the instances of an earlier release")
	case f.WitnessErr != nil:
		remedy = shell.Textf("they will agree once the database gives its vote")
	case f.Settings.ClusterID == "":
		remedy = shell.Textf("%s, or name the voters on each instance: failover.voters = a;b;c", remedy)
	}

	return finding.Released("the instances have not agreed on the voters yet, so %d instances that are cut off from "+
		"the others could elect a second master: %s",
		e.Quorum, remedy)
}

func releasedNoSpareVote(v election.View) finding.Part {
	return finding.Released("one more failure stops the service: %d votes are present, and a master needs all of them",
		v.Votes)
}

func releasedVotesWithoutDisk(effect string, needed int, v election.View, names []string) finding.Part {
	return finding.Released("%s: a master needs %d of the %d votes, and %s cannot store a vote: check the disk there",
		effect, needed, v.Votes, strings.Join(names, ", "))
}

func releasedNoSuccessor(unready []string) finding.Part {
	return finding.Released("one more failure stops the service: no other instance can do the work now (%s)",
		strings.Join(unready, ", "))
}

func releasedForcedMaster(votes, needed int) finding.Part {
	return finding.Released("this instance is master by promote --force, with %d of the %d votes that a master "+
		"needs: the other instances could elect another master",
		votes, needed)
}

func (f *Facts) releasedMemberGone(name string, isAlone bool) finding.Part {
	hint := ":"
	if isAlone {
		hint = ", and no heartbeats of other instances arrive: check this machine's own network first; otherwise"
	}
	return finding.Released("%s is gone without a goodbye%s start it again; %s", name, hint, f.removalAdvice(name))
}

func (f *Facts) releasedWitnessFails() finding.Part {
	effect := "the witness has no vote: "
	if errors.Is(f.WitnessErr, witness.ErrMasterElsewhere) {
		effect = ""
	}
	return finding.Released("%s%v", effect, f.WitnessErr)
}

func (f *Facts) releasedWitnessWrites(megabytesADay float64) finding.Part {
	return finding.Released("the witness's database keeps old values, and gets %.1f writes a second, or about %.0f "+
		"MB a day; a full etcd refuses the writes of all programs; let the master's heartbeats reach all instances, "+
		"or start etcd with --auto-compaction-retention=1h",
		f.WitnessWrites, megabytesADay)
}

func releasedForgottenWrites(at time.Time) finding.Part {
	return finding.Released("the witness's database has forgotten writes at %s, so it could vote for two masters, or "+
		"for a stale copy; unless you have restored it on purpose, make its replication synchronous",
		at.Format(time.DateTime))
}

func releasedWitnessWithoutQuorum(name string) finding.Part {
	return finding.Released("%s is a witness, but without failover.quorum its vote counts for nothing, and a split "+
		"of the network has two masters: set failover.quorum on all instances",
		name)
}

func releasedSameName(p election.PeerView) finding.Part {
	return finding.Released("two running instances have the name %s, one of them at %v: give one of them another "+
		"failover.name",
		p.Name, p.Addr)
}

func releasedQuorumDiffers(p election.PeerView, needed int) finding.Part {
	return finding.Released("%s has failover.quorum=%d, and this instance %d: set the same value on all instances, "+
		"otherwise there can be two masters",
		p.Name, p.Quorum, needed)
}

func releasedTwoMasters(p election.PeerView) finding.Part {
	return finding.Released("%s is master too, at %v", p.Name, p.Addr)
}

func (f *Facts) releasedOtherVersion(p election.PeerView, version string) finding.Part {
	return finding.Released("%s has run version %s for a day, and this instance %s: upgrade all instances",
		p.Name, version, f.Version)
}

var releasedQuorumUnset = finding.Released("without failover.quorum there is a master on each side if the network " +
	"splits")

// These texts belong to the checks in maps.go.

func releasedMapsEvict(m cache.MapStatus) finding.Part {
	return finding.Released("the program's maps are full, so entries were evicted, %d so far: raise "+
		"failover.cache.max.bytes on all instances, or failover.cache.max.entries if it is set; with "+
		"ha.Config.NoEviction a put fails instead",
		m.Evicted.Count)
}

func releasedMapsRefuse(m cache.MapStatus) finding.Part {
	return finding.Released("the program's maps are full (their room is %d MiB), so puts were refused, %d so far: "+
		"remove entries, or raise the limit that the error of the put names",
		m.Room>>20, m.Refused.Count)
}

// These texts belong to the checks in members.go.

func (f *Facts) releasedSilentMembers(m statedir.Member) finding.Part {
	return finding.Released("no heartbeat has arrived from the member %s at %v since this instance started: start "+
		"it, open the firewall, or write its new address into failover.peers and restart; %s%s",
		m.Name, m.Addr.Addr(), f.removalAdvice(m.Name), f.foreignHint())
}

// removalAdvice says what to do about an instance that will not return. Only a master can remove a member.
func (f *Facts) removalAdvice(name string) shell.Text {
	operands := shell.Operands(name)
	switch {
	case f.Settings.ClusterID == "":
		return shell.Textf("if it will not return: %s", shell.Interlok("forget", operands...))
	case f.hasMaster():
		return shell.Textf("if it will not return: %s", shell.Interlok("members rm", operands...))
	}
	return shell.Textf("if it will not return, run this once there is a master again: %s",
		shell.Interlok("members rm", operands...))
}

// foreignHint ends the text about a silent peer, if packets of another cluster or generation arrive.
func (f *Facts) foreignHint() string {
	if !f.Foreign.IsValid() {
		return ""
	}
	return "; " + f.Foreign.String() + " sends heartbeats with another failover.cluster or " +
		"failover.cluster.generation: set the same on all instances"
}

func (f *Facts) releasedGreaterQuorum(votes, best int) finding.Part {
	return finding.Released("%d votes could survive %d failures at once, but only %d count: set failover.quorum = %d "+
		"on all machines, and restart them one at a time",
		votes, best-1, f.View.Votes, best)
}

func releasedIDUnset(s *config.Settings, keepDir string) finding.Part {
	return finding.Released("without failover.cluster.id, new machines that are cut off can found a second cluster, "+
		"and a renamed one loses its vote: set failover.cluster.id = %s on each machine that has no id yet, and "+
		"restart them one at a time%s",
		statedir.ClusterID(s.Cluster, s.Keys), keepDir)
}

func releasedRemovedRuns(p election.PeerView) finding.Part {
	return finding.Released("%s at %v was removed, but still runs and copies the cache: stop and disable it",
		p.Name, p.Addr.Addr())
}

// These texts belong to the checks in missing.go.

func releasedLacksWork(name, removal string) finding.Part {
	return finding.Released("this instance may become master, but lacks the command, function, unit or floating "+
		"address that %s has: give it the same, or make it a witness with failover.candidate = false; if no instance "+
		"is to have that any more, %s",
		name, removal)
}

func releasedServicesDiffer(one, other string) finding.Part {
	return finding.Released("%s and %s would not run the same service as master: give all candidates a command, if "+
		"one has it, and the same failover.address and failover.workload.unit, and restart them one at a time",
		one, other)
}

// These texts belong to the checks in network.go.

var releasedNothingHeard = finding.Released("no heartbeats of other instances have arrived since the start: do the " +
	"others run, with the same failover.cluster? Without multicast, as in most clouds, name them in failover.peers")

func releasedUnicastOnly(s *config.Settings) finding.Part {
	return finding.Released("heartbeats of the peers arrive by unicast only: does the switch forward the multicast "+
		"group %v? (IGMP snooping needs a querier.) Otherwise name the peers in failover.peers",
		s.Network.Group)
}

func (f *Facts) releasedOtherKey() finding.Part {
	return finding.Released("an instance of this cluster at %v has another key, or none: give all instances the same "+
		"failover.key.file; but after a second init the machines have different data, so copy no key: choose which "+
		"data stays, save the other with %s, and on its machines run %s, and then join",
		f.Heard.From, shell.Interlok("cache export"), shell.Interlok("leave --purge --force"))
}

func (f *Facts) releasedOtherGeneration() finding.Part {
	return finding.Released("an instance of this cluster at %v has another failover.cluster.generation than %d, so "+
		"the service may run on both sides: stop those with the lower one, and give them the higher",
		f.OtherGeneration, f.Settings.Generation)
}

func (f *Facts) releasedUnresolved(awaitsFirstTerm bool) finding.Part {
	hint := ""
	if awaitsFirstTerm {
		hint = f.Target.Sprintf("; if that service has not run since init, %s on the machine of init starts it", force)
	}

	return finding.Released("no address was found for these names in failover.peers: %s; if the cluster's service is "+
		"the name server, write addresses there, or the names in /etc/hosts%s",
		strings.Join(f.Unresolved, ", "), hint)
}

func (f *Facts) releasedSilentPeers(host string) finding.Part {
	hint := f.foreignHint()
	if len(f.Unlisted) > 0 {
		hint = "; heartbeats arrive from " + strings.Join(f.Unlisted, ", ") + ", which the list lacks" + hint
	}

	return finding.Released("no heartbeat has arrived from %s in failover.peers since this instance started: start "+
		"the instance there, open the firewall, correct the entry to the address from which that instance sends, or "+
		"remove it if that will not return, and restart after a change; if it is this machine behind NAT, set "+
		"failover.cache.advertise%s",
		host, hint)
}

var releasedNoCarrier = finding.Released("no network interface of the heartbeats has a carrier")

func (f *Facts) releasedStuckCache() finding.Part {
	return finding.Released("the network interface no longer has the address %v, and the cache does not listen at "+
		"the new address yet: the log says why",
		f.StuckAt)
}

func releasedCertificateEnds(end time.Time) finding.Part {
	return finding.Released("the certificate of the HTTP API expires on %s: replace the file that "+
		"failover.admin.tls.cert names",
		end.Format(time.DateOnly))
}

func (f *Facts) releasedKeyUnset() finding.Part {
	return finding.Released("no key: anyone on this %s can take mastership", f.attackerScope())
}

func (f *Facts) releasedUnsignedAccepted() finding.Part {
	return finding.Released("heartbeats without a signature are accepted too: anyone on this %s can take mastership "+
		"until the word none is removed from the key file",
		f.attackerScope())
}

// These texts belong to the checks in past.go.

func (f *Facts) releasedEntriesLost() finding.Part {
	return finding.Released("%s; check what depended on them, then run on this instance: %s",
		f.OpenLoss, shell.Interlok("acknowledge"))
}

var releasedUnconfirmed = finding.Released("without a quorum nothing confirms that this instance has the last writes "+
	"of the previous master; if that was another instance, start it, and it reports any further entries that it has "+
	"saved; to end this advice: %s",
	shell.Interlok("acknowledge"))

func (f *Facts) releasedNotifyFailed() finding.Part {
	return finding.Released("%s; it is not repeated: do by hand what it does, then run on this instance: %s",
		f.NotifyFailure, shell.Interlok("acknowledge"))
}

func (f *Facts) releasedLeaseShort() finding.Part {
	return finding.Released("%s; set that on all machines if a slower takeover is acceptable, or run on this "+
		"instance: %s",
		f.WorstGap, shell.Interlok("acknowledge"))
}

func (f *Facts) releasedFailbackWaits() finding.Part {
	return finding.Released("the service failed on the preferred machine after the last failback, or no slave "+
		"reached a master, so the next failback waits until the preferred machine has been ready for %v; once it is "+
		"repaired: %s",
		f.FailbackWait.Round(time.Second), shell.Interlok("switchover"))
}

// These texts belong to the checks in positions.go.

func (f *Facts) releasedCannotPing(v election.View) finding.Part {
	return finding.Released("this instance sends no pings and cannot become master: %s", f.OwnReason(v.Why))
}

func releasedMasterCouldNotReturn(v election.View) finding.Part {
	return finding.Released("if this instance lost mastership now, it could not become master again: %s", v.Pause)
}

func releasedPingOfPeerMissing(name string) finding.Part {
	return finding.Released("no ping of %s arrives, although its cache can be reached: each of the two instances has "+
		"to be in failover.tcp.peers of the other",
		name)
}

func (f *Facts) releasedNoPing() finding.Part {
	return finding.Released("no ping has arrived since the start: if another instance runs, it may be master too; "+
		"add %s to its failover.tcp.peers",
		f.Protocol.Address)
}

func releasedSamePosition(a, b admin.Place) finding.Part {
	return finding.Released("%s and %s both have position %d: is it configured twice?", a.Name, b.Name, b.Position)
}

func releasedMixedJava(earlier, later *election.PeerView) finding.Part {
	return finding.Released("Java instances before Interlok 3.8, as %s, and later ones, as %s, do not understand "+
		"each other: stop those of one kind",
		earlier.Name, later.Name)
}

func (f *Facts) releasedNoKey() finding.Part {
	return finding.Released("the 3.3 design has no key: anyone on this %s can take mastership", f.attackerScope())
}

func (f *Facts) releasedJavaNext() finding.Part {
	return finding.Released("%s", position.JavaNext(f.Settings.Ping.Timeout))
}

// These texts belong to the checks in relayed.go.

func releasedMasterProblems(what string, m election.PeerView) finding.Part {
	return finding.Released("%s: %s on the master %s says why, and what to do",
		what, shell.Interlok("status"), m.Name)
}

// These texts belong to the checks in retention.go.

func releasedRememberedTooBriefly(advice string) finding.Part {
	return finding.Released("%s", advice)
}

func releasedEvictedEarly(c cache.NamedStatus) finding.Part {
	return finding.Released("finished runs and messages are evicted after %v, so one that is delivered again later "+
		"runs again: raise failover.cache.max.entries, or failover.cache.max.bytes if memory is the limit; a "+
		"workflow that uses Deliver can declare its time with profiler.Remember, which takes less memory",
		c.Retention.Round(time.Second))
}

// These texts belong to the checks in service.go.

func releasedServiceDown(why string) finding.Part {
	return finding.Released("the service does not work: %s", why)
}

func (f *Facts) releasedServiceKeepsStopping() finding.Part {
	return finding.Released("the service stops again and again: read its log on the master %s",
		cmp.Or(f.master(), &admin.Master{}).Name)
}

func releasedFlapping(span time.Duration, last admin.Term) finding.Part {
	return finding.Released("%d terms of a master have ended by a failure within %v, the last one on %s (%s): %s "+
		"lists them",
		flappingChanges, span.Round(time.Second), last.Instance, last.Cause, shell.Interlok("history"))
}

// These texts belong to the checks in slowdisk.go.

func (f *Facts) releasedSlowDisk() finding.Part {
	return finding.Released("the disk is slow: a synced write to %s takes %v, which delays takeovers and commits",
		f.Settings.StateDir, f.SyncTime.Round(100*time.Millisecond))
}

// These texts belong to the checks in strangers.go.

func (f *Facts) releasedRestoredBesideOld(own, other group) finding.Part {
	return finding.Released("this group (%s) was restored from a backup, but the old cluster still runs on %s, and "+
		"may have newer entries; %s: to go on from the backup, stop all old instances, move their state directories "+
		"away, and only then start them again; to keep the old cluster, do that with this group (here the directory "+
		"is %s)",
		own, other, entriesAtRisk(own, other), f.Settings.StateDir)
}

func (f *Facts) releasedOldBesideRestored(own, other group) finding.Part {
	return finding.Released("this group (%s) is left from the old cluster, and may have newer entries than the "+
		"backup that was restored on %s; %s: to go on from the backup, stop all instances of this group, move their "+
		"state directories away (here it is %s), and only then start them again; to keep the old cluster, do that "+
		"with the restored group",
		own, other, entriesAtRisk(own, other), f.Settings.StateDir)
}

func (f *Facts) releasedFoundedTwice(own, other group) finding.Part {
	return finding.Released("two clusters were founded with this name and key: this group has %s, and the other one "+
		"has %s; %s: compare %s and history on both sides, export the entries of the one that is to go, stop all its "+
		"instances, move their state directories away (here it is %s), and start them again",
		own, other, entriesAtRisk(own, other), shell.Interlok("cache stats"), f.Settings.StateDir)
}

func releasedSecondClusterAtSlave(p election.PeerView, masters []string) finding.Part {
	return finding.Released("the service runs in two clusters with this name and key: %s receives heartbeats of the "+
		"other cluster's master, %s, which do not arrive here; %s on %s says what to do",
		p.Name, escape.Text(masters[0], ""), shell.Interlok("status"), p.Name)
}

// These texts belong to the checks in units.go.

// releasedOfUnits passes on a text that the driver of the units has worded.
func releasedOfUnits(text string) finding.Part { return finding.Released("%s", text) }

func (f *Facts) releasedJobCutOff() finding.Part {
	return finding.Released("%s; then run on %s: %s",
		units.Jobs{Cut: f.CutJobs}.CutOff(), f.Settings.Name, shell.Interlok("acknowledge"))
}

// These texts belong to the checks in volume.go.

func (f *Facts) releasedNoVolume() finding.Part {
	return finding.Released("%s: %s", volume.Risk(f.Settings), volume.Remedy)
}

// These texts belong to the checks in work.go.

const waitsForFence = "this master does not start its work until the previous master is fenced"

func (f *Facts) releasedFenceFails() finding.Part {
	why := shell.Textf("%s", f.FenceError)
	if f.FenceRefusal != "" {
		why = shell.Textf("%s: make sure that the old machine is off, and run %s",
			f.FenceRefusal, shell.Interlok("fence confirm", shell.Operands(f.Unfenced)...))
	}
	return finding.Released("%s, and failover.fence.command fails: %s", waitsForFence, why)
}

var releasedFenceIsSlow = finding.Released("%s, and failover.fence.command still runs", waitsForFence)

var releasedProducerWaits = finding.Released("nothing is published, because producers wait for their fence: start a "+
	"slave, or see: %s",
	shell.Interlok("cache stats"))

func (f *Facts) releasedStopTimedOut() finding.Part {
	return finding.Released("%s, or run on this instance: %s", f.StopTimeout, shell.Interlok("acknowledge"))
}

func releasedIdleMaster(m election.PeerView) finding.Part {
	return finding.Released("the service does not work on the master %s: %s", m.Name, PeerReason(m))
}

var releasedHealthPending = finding.Released("the service does not work yet: " +
	"no health check has passed since this instance is master")

var releasedWaitNotCalled = finding.Released("the command does not work: "+
	"it has not called %s since this instance is master", shell.Interlok("wait"))

func (f *Facts) releasedEmptyCgroup() finding.Part {
	return finding.Released("the command works, but no process runs in the cgroup %s: containers in other cgroups "+
		"are not ended when this instance dies; start them with failover.workload.cgroup as their cgroup parent",
		f.EmptyCgroup)
}

func releasedNotReady(cause string) finding.Part {
	return finding.Released("this instance cannot do the work well: %s", cause)
}

func (f *Facts) releasedPausesAfterFailure() finding.Part {
	return finding.Released("this instance cannot take over, because %s", f.OwnReason(heartbeat.ReasonPaused))
}
