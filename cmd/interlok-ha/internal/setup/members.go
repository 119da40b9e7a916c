package setup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// This file carries the cluster's id and its present members from a token to the settings, and back.

// keysOf returns the keys in the text of a key file, or none if the text is wrong. [Machine.Write] reports that.
func keysOf(text string) []config.Secret {
	s, err := config.Load(config.Source{
		Hostname: "any",
		Root:     true,
		Sets:     []string{"failover.key=" + keyComment.ReplaceAllString(text, "")},
	})
	if err != nil {
		return nil
	}
	return s.Keys
}

// addMembership copies the cluster's id and its present members from the plan into the settings of a new machine. A
// machine that is already set up keeps its id, and its list of peers too once the cluster has had a master.
func (m *Machine) addMembership(dir string) {
	if shared, _, err := storedSettings(dir); err == nil {
		m.wasSetUp = true

		// Once a cluster has had a master, failover.peers only names the first machines to contact. So it need not be
		// the same on all machines, and this one keeps its own list.
		s, err := m.loadAsUser()
		hasID := err == nil && s.ClusterID != ""
		isRunning := m.plan.Founded || (hasID && hasHadTerm(s.StateDir))
		if isRunning && shared[keyPeers] != "" {
			m.settings[keyPeers] = shared[keyPeers]
		}
		return
	}

	p := m.plan
	m.settings[keyID] = cmp.Or(m.settings[keyID], p.ID, statedir.ClusterID(m.settings[keyCluster], keysOf(p.Key)))
	if p.Founded {
		m.settings[keyFounded] = "true"
	}
	if len(p.Members) > 0 {
		m.settings[keyPeers] = strings.Join(p.Members, ";")
	}
}

// Invite returns p with the cluster's id and its present members, for the token that other machines join with. Call it
// once the files of this machine are written.
func (m *Machine) Invite(ctx context.Context, p Plan) Plan {
	s, err := m.loadAsUser()
	if err != nil {
		s = m.loaded
	}

	delete(p.Settings, keyID)
	delete(p.Settings, keyFounded)

	// The suffix that gives this instance a state directory of its own is not part of the cluster's id.
	list := statedir.ReadList(s.StateDir)
	p.ID = strings.TrimSuffix(s.ClusterID, nameSuffix(s.Name))
	p.Founded = s.Founded || hasHadTerm(s.StateDir) || m.peersHaveHadTerm(ctx)
	if p.Founded && len(list.Members) > 0 {
		p.Members = presentPeers(ctx, s, list)
	}
	return p
}

// peersHaveHadTerm reports whether another machine says that the cluster has had a master. This machine's own state
// directory may not show that to the caller, because it can be in a container, or belong to another user.
func (m *Machine) peersHaveHadTerm(ctx context.Context) bool {
	return m.wasSetUp && m.isMember() &&
		slices.ContainsFunc(m.askPeers(ctx), func(a peerAnswer) bool { return a.founded })
}

// presentPeers returns the peers for a new join token: failover.peers, brought up to date from the stored list of
// members. Members that have joined later are added by their addresses, and host names are kept as they are.
//
// An entry at which no member is found is dropped if its machine was removed. An IP address without a member is also
// dropped once the cluster has members for all its votes. Until then it may be that of a machine that has yet to join.
func presentPeers(ctx context.Context, s *config.Settings, list statedir.List) (peers []string) {
	var covered []netip.Addr
	allHaveCome := len(list.Members) >= 2*s.Election.Quorum-1
	for _, entry := range splitList(s.Shown(keyPeers).Value) {
		found, _ := Resolve(ctx, s, entry) // a name that has no address now stays in the list
		isAt := func(m statedir.Member) bool { return slices.Contains(found, m.Addr.Addr()) }
		removed := slices.ContainsFunc(list.Removals, func(r statedir.Removal) bool {
			return isAt(r.Member) || (len(found) == 0 && shortName(r.Name) == shortName(entry))
		})
		_, err := netip.ParseAddr(entry)
		isAddress := err == nil
		mayBeOutdated := removed || (allHaveCome && isAddress)
		if mayBeOutdated && !slices.ContainsFunc(list.Members, isAt) {
			continue
		}
		peers = append(peers, entry)
		covered = append(covered, found...)
	}

	for _, m := range list.Members {
		a := m.Addr.Addr()
		isCovered := slices.Contains(covered, a) || (IsOwn(a) && slices.ContainsFunc(covered, IsOwn))
		if !isCovered && a.IsGlobalUnicast() {
			peers = append(peers, a.String())
			covered = append(covered, a)
		}
	}
	return peers
}

// addressesToAdmit returns the addresses that the firewall has to admit. They are those of the other peers that have
// not been removed from the cluster, and those of the stored members that failover.peers lacks, because they have
// joined later.
func (m *Machine) addressesToAdmit() []netip.Addr {
	s, err := m.loadAsUser()
	if err != nil { // the machine is not set up yet
		return m.otherAddresses
	}

	stored := statedir.ReadList(s.StateDir)
	list := slices.DeleteFunc(slices.Clone(m.otherAddresses), func(a netip.Addr) bool {
		isGone := func(r statedir.Removal) bool { return r.Final && r.Addr.Addr() == a }
		return slices.ContainsFunc(stored.Removals, isGone)
	})

	for _, member := range stored.Members { // one of them may have the address of a removed machine
		a := member.Addr.Addr()
		isOther := member.Name != s.Name && a.IsGlobalUnicast() && !IsOwn(a)
		if isOther && a.Is6() == s.Network.Group.Is6() && !slices.Contains(list, a) {
			list = append(list, a)
		}
	}
	return list
}

func shortName(host string) string {
	name, _, _ := strings.Cut(host, ".")
	return strings.ToLower(name)
}

// noteIfSpare adds a note if the cluster has all its votes without this machine. The machine is then a spare, which
// votes only in place of one that has failed. A quorum of q has 2q-1 votes.
func (m *Machine) noteIfSpare() {
	s := m.loaded

	// Each listed peer has a vote, and so has a witness database. This machine is added only if it is surely not among
	// the peers.
	votes := len(s.Network.Peers)
	quorum := s.Election.Quorum
	isBeyondPeers := !m.isAmongPeers && !m.hasUnresolved && s.Cache.Advertise.Host == ""
	if isBeyondPeers {
		votes++
	}
	if s.Election.Witness != "" {
		votes++
	}

	if votes >= 2*quorum {
		m.note("only %d votes count, so this machine is a spare while all voters run; if it replaces a machine, "+
			"run %s; once there are %d votes, set %s = %d on all machines, and restart "+
			"them one at a time", 2*quorum-1, shell.Interlok("members rm NAME"), 2*quorum+1, keyQuorum, quorum+1)
	}
}

// separateState keeps two instances of one cluster from using the same state directory, when they share a machine or a
// volume. The default directory is named after the cluster's id. If an instance with another name already uses it, a
// suffix made from this instance's name is appended to the id.
func (m *Machine) separateState() {
	name := m.settings[keyName]
	if m.wasSetUp || name == "" || m.settings[keyStateDir] != "" {
		return
	}

	src := m.userSource()
	src.Sets = []string{keyCluster + "=" + m.settings[keyCluster], keyID + "=" + m.settings[keyID], keyDeclined}
	s, err := config.Load(src)
	if err != nil {
		return
	}

	names := statedir.Labels(s.StateDir)
	if reserved, _ := statedir.Reserved(s.StateDir); reserved != "" {
		names = append(names, reserved)
	}
	if len(names) > 0 && !slices.Contains(names, name) {
		m.settings[keyID] += nameSuffix(name)
	}
}

// nameSuffix returns what is appended to the cluster's id to give a named instance its own state directory.
func nameSuffix(name string) string { return fmt.Sprintf(".%.4x", sha256.Sum256([]byte(name))) }
