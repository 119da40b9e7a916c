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
	"github.com/interlok-ha/interlok-ha/internal/statedir"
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

// addMembership adds the id and the members of the plan to the settings. A machine that is set up keeps its own.
func (m *Machine) addMembership(dir string) {
	if shared, _, err := storedSettings(dir); err == nil {
		m.wasSetUp = true

		// In a running cluster the peers are only where the search begins, so the machine keeps its own list.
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

	list := statedir.ReadList(s.StateDir)
	p.ID = strings.TrimSuffix(s.ClusterID, nameSuffix(s.Name))
	p.Founded = s.Founded || hasHadTerm(s.StateDir) || m.peersHaveHadTerm(ctx)
	if p.Founded && len(list.Members) > 0 {
		p.Members = presentPeers(ctx, s, list)
	}
	return p
}

// peersHaveHadTerm reports whether a peer has seen a term. The peers are queried because the state of this member may
// be in a container, or belong to another user.
func (m *Machine) peersHaveHadTerm(ctx context.Context) bool {
	return m.wasSetUp && m.isMember() &&
		slices.ContainsFunc(m.askPeers(ctx), func(a peerAnswer) bool { return a.founded })
}

// presentPeers returns failover.peers without the outdated entries, and with the members that have joined later. It
// does not replace host names by addresses.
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

// noteIfSpare adds a note if the cluster has more members than can vote, so that this machine is a spare.
func (m *Machine) noteIfSpare() {
	s := m.loaded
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
			"run interlok-ha members rm NAME; once there are %d votes, set %s = %d on all machines, and restart "+
			"them one at a time", 2*quorum-1, 2*quorum+1, keyQuorum, quorum+1)
	}
}

// separateState gives a named instance its own id, and so its own state directory, if an instance with another name
// uses the directory of the token's id. That happens when several instances of one cluster share a machine or a volume.
func (m *Machine) separateState() {
	name := m.settings[keyName]
	if m.wasSetUp || name == "" || m.settings[keyStateDir] != "" {
		return
	}

	src := m.userSource()
	src.Sets = []string{keyCluster + "=" + m.settings[keyCluster], keyID + "=" + m.settings[keyID]}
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
