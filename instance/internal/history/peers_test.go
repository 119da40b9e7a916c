package history

import (
	"context"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// withPeer gives the history the live peer b. Each request for histories gets the result of answers.
func withPeer(h *History, answers func() []peerinfo.Answer) {
	h.cfg.View = func() (election.View, error) { return election.View{Peers: []election.PeerView{{ID: peerID}}}, nil }
	h.cfg.Ask = func(context.Context) iter.Seq[peerinfo.Answer] { return slices.Values(answers()) }
	h.cfg.Status = func() admin.Status { return admin.Status{} }
}

func answerOfPeer(terms ...admin.Term) []peerinfo.Answer {
	view := admin.History{Instance: "b", ID: peerID.String(), Terms: terms, Now: admin.Time{Time: time.Now()}}
	return []peerinfo.Answer{{History: view}}
}

func TestPeerThatAnswersIsRecognisedByIDOrName(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		withPeer(h, func() []peerinfo.Answer { return answerOfPeer() })
		h.cfg.Status = func() admin.Status {
			return admin.Status{Peers: []admin.Peer{{ID: peerID.String(), Name: "192.0.2.2"}, {Name: "b"}, {Name: "c"}}}
		}

		if got := h.Combined(t.Context()).Unheard; !slices.Equal(got, []string{"c"}) {
			t.Errorf("instances without an answer = %q, want only c", got)
		}
	})
}

func TestTermsAreOrderedByTimeIfEpochsCanBeginAgain(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		earlier := admin.Term{Epoch: 7, From: admin.Time{Time: time.Now().Add(-time.Hour)}}
		withPeer(h, func() []peerinfo.Answer { return answerOfPeer(earlier) })
		h.Observe(peerIsMaster)

		for grow, want := range map[bool]uint64{true: 1, false: 7} {
			h.cfg.EpochsGrow = grow
			if got := h.Combined(t.Context()).Terms[0].Epoch; got != want {
				t.Errorf("first epoch with EpochsGrow %t = %d, want %d", grow, got, want)
			}
		}
	})
}

func TestFenceWaitsForLivePeersForOneLease(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()

		// An answer after that of the last live peer is not awaited.
		withPeer(h, func() []peerinfo.Answer {
			return append(answerOfPeer(), answerOfPeer(admin.Term{Instance: "c", Epoch: 1})...)
		})
		if got := h.Unfenced(ctx); len(got) > 0 || time.Since(began) > 0 {
			t.Errorf("unfenced terms = %v after %v, want none at once", got, time.Since(began))
		}

		withPeer(h, func() []peerinfo.Answer { return nil })
		h.Unfenced(ctx)
		if got := time.Since(began); got < testLease || got > 2*testLease {
			t.Errorf("wait for a silent peer = %v, want about %v", got, testLease)
		}
	})
}
