package protocol

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
	"github.com/interlok-ha/interlok-ha/listen"
)

// datagram is a heartbeat of the node "b".
type datagram struct {
	from      string
	mark      uint16
	key       byte
	multicast bool
}

// playedConn delivers its datagrams, all of one process, and returns.
type playedConn []datagram

func (c playedConn) Run(_ context.Context, receive func([]byte, netip.AddrPort, bool)) error {
	for i, d := range c {
		codec, err := heartbeat.NewCodec("orders", 0, heartbeat.Key{d.key})
		if err != nil {
			return err
		}
		b, err := codec.Seal(nil, &heartbeat.Packet{
			Kind: heartbeat.KindHeartbeat, State: heartbeat.StateSlave, Delay: time.Second, Retries: 5,
			Instance: heartbeat.InstanceID{2}, Seq: uint64(i + 1), Name: "b", Node: heartbeat.NewNodeID("orders", "b"),
			Traits: announce.TraitVoters, Mark: d.mark,
		})
		if err != nil {
			return err
		}
		receive(b, netip.AddrPortFrom(netip.MustParseAddr(d.from), 2710), d.multicast)
	}
	return nil
}

func TestListedClusterIgnoresNeighbours(t *testing.T) {
	const (
		listed, stored, elsewhere = "192.0.2.1", "192.0.2.2", "192.0.2.9"
		member, other             = 7, 8 // marks
		key, wrongKey             = 1, 2
	)
	node := heartbeat.NewNodeID("orders", "b")
	members := statedir.List{Members: []statedir.Member{{
		ID:   announce.Machine{Node: [4]byte(node[:4]), Mark: member},
		Addr: netip.MustParseAddrPort(stored + ":2710"),
	}}}
	for name, tt := range map[string]struct {
		sent     playedConn
		accepted uint64
		alarm    bool
	}{
		"a neighbour with a member's name":   {playedConn{{elsewhere, other, key, true}}, 0, false},
		"a neighbour at a member's address":  {playedConn{{stored, other, key, true}}, 0, false},
		"a neighbour with another key":       {playedConn{{elsewhere, other, wrongKey, true}}, 0, false},
		"a member at a new address":          {playedConn{{elsewhere, member, key, true}}, 1, false},
		"a new machine with the wrong key":   {playedConn{{elsewhere, other, wrongKey, false}}, 0, true},
		"a listed peer with the wrong key":   {playedConn{{listed, other, wrongKey, true}}, 0, true},
		"a stored member with the wrong key": {playedConn{{stored, member, wrongKey, true}}, 0, true},
		"a new machine, first by unicast": {
			playedConn{{elsewhere, other, key, false}, {elsewhere, other, key, true}}, 2, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			codec, err := heartbeat.NewCodec("orders", 0, heartbeat.Key{key})
			if err != nil {
				t.Fatal(err)
			}
			conn := listedConn{
				Conn:    tt.sent,
				members: func() statedir.List { return members },
				peers:   func() []netip.AddrPort { return []netip.AddrPort{netip.MustParseAddrPort(listed + ":2710")} },
			}
			s, err := listen.New(listen.Config{Conn: conn, Codec: codec, Self: heartbeat.InstanceID{1}})
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Run(t.Context()); err != nil {
				t.Fatal(err)
			}
			if alarm := s.Heard().Stranger < time.Hour; s.Accepted() != tt.accepted || alarm != tt.alarm {
				t.Errorf("%d packets accepted, alarm %v; want %d, %v", s.Accepted(), alarm, tt.accepted, tt.alarm)
			}
		})
	}
}

func TestOnlyPeersAndIDTogetherScreenMulticast(t *testing.T) {
	for _, hasID := range []bool{true, false} {
		for _, peers := range []int{0, 1} {
			p := &elections{cfg: Config{Settings: new(config.Settings)}}
			p.cfg.Settings.Network.Peers = make([]config.Peer, peers)
			if hasID {
				p.cfg.Settings.ClusterID = "production"
			}
			if _, screens := p.receivingConn().(listedConn); screens != (hasID && peers > 0) {
				t.Errorf("id %v, %d peers: screens %v", hasID, peers, screens)
			}
		}
	}
}

func TestIDTellsNeighboursApartWithoutQuorum(t *testing.T) {
	withID := func(id string) *elections {
		s := &config.Settings{ClusterID: id}
		s.Network.Peers = make([]config.Peer, 1)
		base := election.Config{
			Self: heartbeat.InstanceID{2}, Name: "b", Delay: time.Second, Retries: 5,
			Members: election.Members{Digest: statedir.List{}.Digest()},
		}
		return &elections{cfg: Config{Settings: s, Election: func() election.Config { return base }}}
	}
	conn := withID("production").receivingConn().(listedConn)
	codec, err := heartbeat.NewCodec("orders", 0)
	if err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]bool{"production": true, "staging": false, "": true} {
		var cfg failover.Config
		withID(id).Configure(&cfg)
		m, err := election.New(cfg.Election, election.State{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		sent, err := codec.Seal(nil, m.Step(time.Second, election.Wake{}).Send[0].Packet)
		if err != nil {
			t.Fatal(err)
		}
		var p heartbeat.Packet
		if err := codec.Open(sent, &p); err != nil {
			t.Fatal(err)
		}
		if got := conn.IsMember(&p); got != want {
			t.Errorf("a sender with the id %q is a member: %v, want %v", id, got, want)
		}
	}
}
