package cache

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/gossip"
)

func TestMasterAdvertisesItsOwnTerm(t *testing.T) {
	s := newScriptedCache(t)
	own := s.mustPromote(4)
	if master, term := s.gossipRole(); !master || term != gossipTerm(own) {
		t.Errorf("gossipRole = %v, %v, want true, %v", master, term, own)
	}
}

func TestAutoFollowFollowsOnlyAMasterOfItsOwnCurrentTerm(t *testing.T) {
	for _, tt := range []struct {
		name               string
		autoFollow, master bool
		member             byte
		promised, want     Reign
	}{
		{"a master", true, true, scriptedMaster, Reign{}, followedTerm},
		{"the master of the promised term", true, true, scriptedMaster, followedTerm, followedTerm},
		{"a master of an older term", true, true, scriptedMaster, Reign{2, InstanceID{3}}, Reign{}},
		{"a master without AutoFollow", false, true, scriptedMaster, Reign{}, Reign{}},
		{"a member that is not master yet", true, false, scriptedMaster, Reign{}, Reign{}},
		{"a master with another instance's term", true, true, 2, Reign{}, Reign{}},
	} {
		s := newScriptedCache(t, func(cfg *Config) { cfg.AutoFollow = tt.autoFollow })
		s.promisedTerm = tt.promised

		s.onPeerSeen(gossip.Member{
			Instance: InstanceID{tt.member},
			Addr:     scriptedAddr(tt.member),
			Master:   tt.master,
			Term:     gossipTerm(followedTerm),
		})
		if got := s.Status().Following.Reign; got != tt.want {
			t.Errorf("after seeing %s the slave follows %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestOnlyTheMastersDigestAtTheSamePositionCausesAResync(t *testing.T) {
	log := scriptedWelcome(scriptedMaster, 3)
	snapshot := scriptedSnapshotWelcome(scriptedMaster, 3)

	for _, tt := range []struct {
		name    string
		mode    streamMode
		welcome welcome
		from    byte
		change  func(*digest)
		want    bool
	}{
		{"another hash", modeFollow, log, scriptedMaster, func(d *digest) { d.Hash++ }, true},
		{"the same digest", modeFollow, log, scriptedMaster, func(*digest) {}, false},
		{"another position", modeFollow, log, scriptedMaster, func(d *digest) { d.Pos.N++ }, false},
		{"another peer", modeFollow, log, 2, func(d *digest) { d.Hash++ }, false},
		{"during a pull", modePull, log, scriptedMaster, func(d *digest) { d.Hash++ }, false},
		{"during a snapshot", modeFollow, snapshot, scriptedMaster, func(d *digest) { d.Hash++ }, false},
	} {
		s := newScriptedCache(t)
		s.copyUpTo(3)
		peer := s.openStream(tt.mode, tt.welcome)

		d, _ := s.local.digest()
		tt.change(&d)
		s.compareDigest(d.append(nil, InstanceID{tt.from}))

		if damaged := s.copyState == copyDamaged; damaged != tt.want || peer.isClosed() != tt.want {
			t.Errorf("%s: damaged = %v, stream closed = %v, want %v", tt.name, damaged, peer.isClosed(), tt.want)
		}
	}
}
