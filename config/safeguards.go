package config

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A quorum keeps a cluster from having two masters, and a key keeps strangers out. Settings that describe a cluster of
// several machines have to name both, or to decline them in writing.

const (
	quorumSetting  = "failover.quorum"
	keySetting     = "failover.key"
	keyFileSetting = "failover.key.file"

	// noKey is the word that stands for packets without a signature.
	noKey = "none"
)

// requireSafeguards refuses the settings of a cluster that leave its quorum or its key open.
func (l *loader) requireSafeguards() {
	s := &l.s
	if s.Network.staysOnLoopback() {
		return
	}

	// A witness without a quorum is refused by crossCheckQuorum, because it cannot decline one.
	omitsQuorum := !l.has(quorumSetting) && l.valid(quorumSetting)
	if len(s.Network.Peers) > 0 && omitsQuorum && s.Election.Witness == "" {
		l.requireQuorum()
	}

	if needer := l.settingThatNeedsKey(); needer != "" && !l.has(keySetting) && !l.has(keyFileSetting) {
		l.requireKey(needer)
	}
}

// staysOnLoopback reports whether no other machine can take part in the cluster.
func (n *Network) staysOnLoopback() bool {
	isRemote := func(p Peer) bool {
		address, _ := netip.ParseAddr(p.Host) // A host name gives the zero address.
		return !address.IsLoopback() && !strings.EqualFold(p.Host, "localhost")
	}
	return n.Interface == "lo" && !slices.ContainsFunc(n.Peers, isRemote)
}

// settingThatNeedsKey returns the name of a setting that only a cluster with a key should have, or "".
func (l *loader) settingThatNeedsKey() string {
	s := &l.s
	switch {
	case len(s.Network.Peers) > 0:
		return "failover.peers"
	case s.Election.Quorum > 0:
		return quorumSetting
	case s.Election.Witness != "":
		return "failover.witness"
	case s.ClusterID != "":
		return "failover.cluster.id"
	}
	return ""
}

func (l *loader) requireQuorum() {
	// An even list is taken to leave out this machine, and a single name to stand for several machines.
	majority := max(2, len(l.s.Network.Peers)/2+1)
	instead := fmt.Sprintf("for a new cluster, write %s = %d on all machines, which has to be a majority of "+
		"their votes; for a cluster that has run without a quorum, or to accept that risk, write %[1]s = 0",
		quorumSetting, majority)
	if l.hasStoredState() {
		instead = "this instance has run before, so write " + quorumSetting + " = 0 to go on without a quorum; " +
			"to add one, see docs/operating.md#add-a-quorum-or-a-key"
	}

	place, _ := l.where("failover.peers")
	l.fault(place, quorumSetting, complain(instead,
		"missing, failover.peers needs it: without a quorum, a machine that is cut off becomes a second master"))
}

func (l *loader) requireKey(needer string) {
	instead := "for a new cluster, run `interlok-ha keygen --out key`, copy that file to all machines, and write " +
		keyFileSetting + " = key; for a cluster that has run without a key, or to accept that risk, write " +
		keySetting + " = " + noKey
	if l.hasStoredState() {
		instead = "this instance has run before, so write " + keySetting + " = " + noKey + " to go on without a " +
			"key; a key on one machine alone makes two masters, so to add one, see " +
			"docs/operating.md#add-a-quorum-or-a-key"
	}

	place, _ := l.where(needer)
	l.fault(place, keySetting, complain(instead,
		"missing, %s needs it: without a key, anyone on the network can join the cluster", needer))
}

// hasStoredState reports whether this instance may have run before. A directory that this user cannot read counts.
func (l *loader) hasStoredState() bool {
	dirs := []string{l.s.StateDir}
	if !l.has("failover.state.dir") { // The default directory has the instance's name until it has an id.
		dirs = append(dirs, filepath.Join(filepath.Dir(l.s.StateDir), l.s.Name))
	}

	return slices.ContainsFunc(dirs, func(dir string) bool {
		entries, err := os.ReadDir(dir)
		isOfVolume := len(entries) == 1 && entries[0].Name() == "lost+found"
		return errors.Is(err, fs.ErrPermission) || (len(entries) > 0 && !isOfVolume)
	})
}
