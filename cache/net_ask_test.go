package cache

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// Ask skips a peer that has no answer, such as one of an earlier release.
func TestAsk(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		a, _, _ := sim.startThree(func(cfg *Config) {
			if name := cfg.Name; name != "c" {
				cfg.Answer = func(from netip.AddrPort, q cachetypes.Question) []byte {
					return fmt.Appendf(nil, "%s got %s of %s from a peer: %v",
						name, q.Subject, q.Argument, from.IsValid())
				}
			}
		})

		var answers []string
		for answer := range a.Ask(t.Context(), cachetypes.Question{Subject: "page", Argument: "7"}) {
			answers = append(answers, string(answer.Body))
		}
		if len(answers) != 1 || answers[0] != "b got page of 7 from a peer: true" {
			t.Errorf("answers = %q, want only that of b", answers)
		}
	})
}

// Peer 2 answers, peer 3 sends records in place of an answer, and peer 4 refuses the connection.
func TestAskSkipsPeersThatSendNoAnswer(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		s := openCache(t, withID(1))
		s.meetByGossip(n, peer2, peer3, peer4)
		s.expectDial(peer2, peerWelcomes(welcomeWithLogUpTo(peer2, 3)), peerAnswers("two"))
		s.expectDial(peer3, peerWelcomes(welcomeWithLogUpTo(peer3, 3)), peerSends(frameOfRecords(1, 3)))

		var got []string
		for answer := range s.Ask(t.Context(), cachetypes.Question{}) {
			got = append(got, string(answer.Body))
		}
		if want := []string{"two"}; !slices.Equal(got, want) {
			t.Errorf("answers = %q, want %q", got, want)
		}
	})
}

// For some seconds after a restart, gossip lists the earlier process too, at the same address.
func TestRestartedPeerIsAskedAndComparedOnce(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		configure := func(cfg *Config) {
			cfg.Name = "b"
			cfg.Peers = []string{"10.0.0.1:7000"}
			cfg.Answer = func(netip.AddrPort, cachetypes.Question) []byte { return nil }
		}
		a := gossipStart(t, n.host(1), 1, nil)
		defer a.stop()
		master := &instance{Cache: a.Cache, t: t}
		master.promote(1)

		earlier := gossipStart(t, n.host(2), 2, configure)
		passTime(2 * time.Second)
		earlier.die()
		restarted := gossipStart(t, n.host(2), 3, configure)
		defer restarted.stop()
		passTime(500 * time.Millisecond)
		a.wantSees(2, 3)

		answers := 0
		for range a.Internal().Ask(t.Context(), cachetypes.Question{}) {
			answers++
		}
		if answers != 1 {
			t.Errorf("Ask has %d answers, want 1", answers)
		}

		peers := master.compare().Copies[1:]
		if len(peers) != 1 || peers[0].ID != restarted.cfg.Instance.String() {
			t.Errorf("the peers' copies are %+v, want only that of the restarted one", peers)
		}
	})
}

// startAskingPair starts two caches that do not gossip with each other. The second one answers with the argument of a
// question, and does so too late if the subject is "slow".
func startAskingPair(t *testing.T, n *gossipNet, keys ...[32]byte) (asker, peer *gossipNode) {
	configure := func(cfg *Config) {
		cfg.Keys = keys
		cfg.Answer = func(_ netip.AddrPort, q cachetypes.Question) []byte {
			if q.Subject == "slow" {
				time.Sleep(dialTimeout + time.Second)
			}
			return []byte(q.Argument)
		}
	}
	return gossipStart(t, n.host(1), 1, configure), gossipStart(t, n.host(peer2), peer2, configure)
}

// wantEcho asks the second cache of startAskingPair, and checks the answer and the number of dials so far.
func (x *gossipNode) wantEcho(text string, dials int) {
	x.t.Helper()
	question := cachetypes.Question{Subject: "echo", Argument: text}
	got, err := x.Internal().AskAt(x.t.Context(), addrOfPeer(peer2), question)
	if n := len(x.host.dials()); err != nil || string(got) != text || n != dials {
		x.t.Errorf("AskAt = %q, %v after %d dials, want %q after %d", got, err, n, text, dials)
	}
}

func TestQuestionsShareAnEncryptedConnectionWhileItIsRecentAndOpen(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		asker, peer := startAskingPair(t, n, keyA)
		defer asker.stop()
		defer peer.stop()

		asker.wantEcho("first", 1)
		synctest.Sleep(maxIdleTime - time.Second)
		asker.wantEcho("soon afterwards", 1)
		synctest.Sleep(maxIdleTime)
		asker.wantEcho("after a pause", 2)

		peer.guard.Disconnect()
		asker.wantEcho("after the peer has hung up", 3)
	})
}

func TestEachQuestionInPlaintextHasItsOwnConnection(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		asker, peer := startAskingPair(t, n)
		defer asker.stop()
		defer peer.stop()

		asker.wantEcho("first", 1)
		asker.wantEcho("second", 2)
	})
}

func TestLateAnswerIsNeitherAwaitedTwiceNorTakenForTheNextOne(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		asker, peer := startAskingPair(t, n, keyA)
		defer asker.stop()
		defer peer.stop()
		asker.wantEcho("first", 1)

		question := cachetypes.Question{Subject: "slow", Argument: "late"}
		_, err := asker.Internal().AskAt(t.Context(), addrOfPeer(peer2), question)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("AskAt = %v, want %v", err, os.ErrDeadlineExceeded)
		}
		asker.wantEcho("next", 2)
	})
}
