package control

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// TestFailbackWaits: only the preferred machine gets the role back, not the one that is next
// in line while that is off, and nobody gets it during maintenance.
func TestFailbackWaits(t *testing.T) {
	s := &config.Settings{Failback: time.Hour, Election: config.Election{Delay: time.Second, Retries: 5}}
	c := New(Config{Settings: s})
	first := election.PeerView{
		ID:        heartbeat.InstanceID{1},
		Name:      "a",
		Set:       1,
		Position:  1,
		Eligible:  true,
		Confirmed: true,
	}
	other, hindered, silent := first, first, first
	other.Set, hindered.Why, silent.Age = 3, announce.ReasonDisk, time.Minute
	for name, tt := range map[string]struct {
		peer        election.PeerView
		maintenance time.Duration
		want        bool
	}{
		"ready":              {first, 0, true},
		"the next in line":   {other, 0, false},
		"with a full disk":   {hindered, 0, false},
		"silent":             {silent, 0, false},
		"during maintenance": {first, time.Minute, false},
	} {
		since := c.failBack(
			election.View{
				State:       heartbeat.StateMaster,
				Maintenance: tt.maintenance,
				Peers:       []election.PeerView{tt.peer},
			},
			time.Time{},
		)
		if got := !since.IsZero(); got != tt.want {
			t.Errorf("%s: the hand-over is planned: %v", name, got)
		}
	}
}

// termsOf returns the terms of a story. Each word is the master's name, a colon, and the cause of the term's end.
// The service works in each term, which lasts a minute. With "-" it never works, and with "+" it works for a day.
func termsOf(story string) (terms []admin.Term) {
	for word := range strings.FieldsSeq(story) {
		name, cause, _ := strings.Cut(strings.TrimRight(word, "+-"), ":")
		t := admin.Term{Instance: name, Cause: cause, Worked: !strings.HasSuffix(word, "-")}
		t.To = &admin.Time{Time: t.From.Add(time.Minute)}
		if strings.HasSuffix(word, "+") {
			t.To.Time = t.From.Add(24 * time.Hour)
		}
		terms = append(terms, t)
	}
	terms[len(terms)-1].To = nil
	return terms
}

func TestFailbackLearns(t *testing.T) {
	const configured, failed = 10 * time.Second, "b:failback a:health- "
	for story, want := range map[string]time.Duration{
		"a:health- b":                         configured,
		"b:failback a:failback-":              configured, // the service is still starting
		"b:failback a:crash b":                configured,
		"b:failback a:health+ b":              configured,
		failed + "b":                          10 * time.Minute,
		failed + "b:crash c":                  10 * time.Minute,
		"b:failback a:workload b":             10 * time.Minute,
		"b:failback a:crash- b":               10 * time.Minute,
		"b:failback a:silence a:health b":     10 * time.Minute,
		"b:failback a:epoch a:workload b":     10 * time.Minute,
		"b:failback a:epoch a:health+ b":      configured,
		"b:failback a:stop a:stop- b":         configured,
		"b:failback a:stop b:health c":        configured,
		"b:failback b":                        10 * time.Minute,
		"b:failback a:- b":                    10 * time.Minute, // it gave way, for lack of records
		"b:failback a: b":                     configured,
		"b:failback a:- a:- b":                10 * time.Minute,
		"b:failback a:- a:stop b":             configured, // this instance was away at the end of the first term
		failed + failed + "b":                 100 * time.Minute,
		strings.Repeat(failed, 100) + "b":     24 * time.Hour,
		failed + "b:switchover a:crash b":     configured,
		failed + "b:failback a:stop+ b":       configured,
		failed + "b:failback a:switchover- b": configured,
		failed + "b:crash a:stop+ b":          configured,
		failed + "b:crash a:stop b":           10 * time.Minute,
		failed + "b:crash c:stop+ b":          10 * time.Minute,
		failed + "b:failback a":               configured,
	} {
		if got := failbackWait(configured, termsOf(story)); got != want {
			t.Errorf("%.80s: the wait is %v, want %v", story, got, want)
		}
	}
}

// readyPreferred is an election in which this instance is master, and the preferred one is ready.
type readyPreferred struct {
	Election
	handOver context.CancelFunc
}

func (readyPreferred) View() (election.View, error) {
	return election.View{State: heartbeat.StateMaster, Peers: []election.PeerView{{Set: 1, Confirmed: true}}}, nil
}

func (e readyPreferred) Tell(election.Input) error {
	e.handOver()
	return nil
}

func TestFailbackAfterFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, handOver := context.WithCancel(t.Context())
		s := &config.Settings{Failback: time.Second, Election: config.Election{Delay: time.Second, Retries: 5}}
		c := New(Config{
			Settings: s,
			Election: readyPreferred{handOver: handOver},
			Slaves:   func() []cache.Follower { return []cache.Follower{{InStep: true}} },
			Terms:    func() []admin.Term { return termsOf("b:failback a:health- b") },
		})
		began := time.Now()
		if err := c.WatchFailback(ctx); err != nil || time.Since(began) != minFailbackRetry {
			t.Errorf("the hand-over came after %v, with the error %v", time.Since(began), err)
		}
	})
}

// During maintenance a master keeps its role long after its service has failed.
func TestFailbackLearnsOfAFailureThatOutlastsTheProbation(t *testing.T) {
	const configured = 10 * time.Second
	terms := termsOf("b:failback a:health+ b")
	terms[1].IdleMs = (24*time.Hour - time.Minute).Milliseconds()
	if got := failbackWait(configured, terms); got != 10*time.Minute {
		t.Errorf("the service worked for a minute, and the next failback waits %v", got)
	}
}

// A master that loses its lease during such a maintenance takes the role again, in a new term.
func TestFailbackCountsTheIdleTimeOfEarlierTerms(t *testing.T) {
	terms := termsOf("b:failback a:silence+ a:health+ b")
	terms[1].IdleMs = (24*time.Hour - time.Minute).Milliseconds()
	terms[2].From = *terms[1].To
	terms[2].To.Time = terms[2].From.Add(time.Minute)
	if got := failbackWait(10*time.Second, terms); got != 10*time.Minute {
		t.Errorf("the service worked for two minutes, and the next failback waits %v", got)
	}
}

// followersInSync returns a copy in sync for each peer.
func followersInSync(v election.View) (list []cache.Follower) {
	for _, p := range v.Peers {
		list = append(list, cache.Follower{Instance: cache.InstanceID(p.ID), InStep: true})
	}
	return list
}

func TestOnlyReportedOutagesCountAgainstAFailback(t *testing.T) {
	const configured = 10 * time.Second
	terms := termsOf("b:failback a:health+ b")
	terms[1].To.Time = terms[1].From.Add(12 * time.Minute)
	terms[1].IdleMs = (4 * time.Minute).Milliseconds()

	for unready, want := range map[time.Duration]time.Duration{0: configured, 3 * time.Minute: minFailbackRetry} {
		terms[1].UnreadyMs = new(unready.Milliseconds())
		if got := failbackWait(configured, terms); got != want {
			t.Errorf("after %v of reported outages the next failback waits %v, want %v", unready, got, want)
		}
	}
}
