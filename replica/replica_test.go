package replica

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
)

// These tests join real caches with a scripted election, and check each field that passes between the two.

const heartbeatPort = 2711

// script is an election that records its inputs. An input of the type election.Output becomes its output.
type script struct {
	failover.Work
	hasNoLease atomic.Bool

	mu     sync.Mutex // guards inputs
	inputs []election.Input
}

func (s *script) Step(_ time.Duration, in election.Input) election.Output {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inputs = append(s.inputs, in)

	out, _ := in.(election.Output)
	if !s.hasNoLease.Load() {
		out.Guard.Until = 24 * time.Hour
	}
	return out
}

func (*script) WakeAt() time.Duration                                 { return 24 * time.Hour }
func (*script) View(time.Duration) election.View                      { return election.View{} }
func (*script) CanHandOver(time.Duration, heartbeat.InstanceID) error { return nil }
func (*script) Guard(election.Guard)                                  {}

// instance is a Replica whose cache and manager run.
type instance struct {
	*Replica
	t        *testing.T
	id       heartbeat.InstanceID
	election script
}

// world is a simulated network.
type world struct {
	t      *testing.T
	fabric *cachetest.Fabric
	began  time.Time
}

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // The last probes of memberlist need simulated time to end.
		test(t, &world{t: t, fabric: cachetest.NewFabric(1), began: time.Now()})
	})
}

func (w *world) now() time.Duration { return time.Hour + time.Since(w.began) }

func (w *world) start(name string, change func(*cache.Config)) *instance {
	w.t.Helper()
	i := &instance{Replica: New(Config{HeartbeatPort: heartbeatPort}), t: w.t, id: heartbeat.InstanceID{name[0]}}
	host := w.fabric.Host(name)
	cfg := cache.Config{Cluster: "test", Name: name, Instance: cache.InstanceID(i.id), Network: host, Now: w.now}
	cfg.Bind = netip.AddrPortFrom(host.Addr(), cachetest.Port)
	if change != nil {
		change(&cfg)
	}

	c, err := i.OpenCache(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	manager, err := i.NewManager(failover.Config{
		Election:   election.Config{Quorum: 2},
		NewMachine: func(time.Duration) (failover.Machine, error) { return &i.election, nil },
		Work:       &i.election,
		Aim:        func(command string) string { return command },
	})
	if err != nil {
		w.t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(ctx) }) // It fails if the test has killed its host.
	running.Go(func() { _ = manager.Run(context.Background(), ctx.Done()) })
	w.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	synctest.Wait()
	return i
}

// emit lets the election emit an event, and the caches react to it.
func (i *instance) emit(e election.Event) {
	i.tell(election.Output{Events: []election.Event{e}})
	time.Sleep(2 * time.Second)
}

func (i *instance) lead(epoch uint64) {
	i.t.Helper()
	if err := i.cache.Promote(cache.Reign{Epoch: epoch, Instance: i.cache.Instance()}); err != nil {
		i.t.Fatal(err)
	}
}

func (i *instance) follow(master *instance, epoch uint64) {
	i.emit(election.Event{Type: election.EventMaster, Peer: master.id, Epoch: epoch, Addr: master.cache.Addr()})
}

func (i *instance) put(inFlight bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	entries, _ := i.cache.Named(cache.DefaultName)
	if inFlight {
		return entries.PutInFlight(ctx, "k", nil)
	}
	return entries.Put(ctx, "k", nil)
}

func (i *instance) pos() heartbeat.LogPos { return heartbeat.LogPos(i.cache.Pos()) }

// last returns the last input of the type T that the election has got.
func last[T any](i *instance) (found T) {
	i.tell(election.Wake{})
	i.election.mu.Lock()
	defer i.election.mu.Unlock()
	for _, in := range slices.Backward(i.election.inputs) {
		if found, ok := in.(T); ok {
			return found
		}
	}
	return found
}

func wantLast[T any](i *instance, want T) {
	i.t.Helper()
	if got := last[T](i); !reflect.DeepEqual(got, want) {
		i.t.Errorf("the election has last got %T%+v, want %+v", got, got, want)
	}
}

func TestElectionLearnsWhatACopyHas(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start("a", nil)
		b := w.start("b", nil)
		a.lead(1)
		_ = a.put(false)
		work := a.pos()
		b.follow(a, 1)
		wantLast(a, election.LogAt{Log: a.pos(), Sync: true, LastWork: work, Copy: heartbeat.CopyIntact})

		if until := last[election.LogAt](b).SureUntil; until < w.now() {
			t.Errorf("the slave is sure until %v, want beyond the present time %v", until, w.now())
		}

		a.emit(election.Event{Type: election.EventSeal, Epoch: 1})
		if !last[election.LogAt](b).Concluded {
			t.Error("the log is not concluded after its master has left without a successor")
		}
	})
}

func TestElectionLearnsTheKindOfACopy(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start("a", func(cfg *cache.Config) { cfg.Caches = []cache.Spec{{Name: cache.DefaultName}} })
		a.lead(1)
		_ = a.put(true)
		_ = a.cache.HeldOrAlone(t.Context(), a.cache.Pos())
		flags := heartbeat.CopyIntact | heartbeat.CopyRelied
		wantLast(a, election.LogAt{Log: a.pos(), Async: true, LastWork: a.pos(), Copy: flags})

		witness := w.start("w", func(cfg *cache.Config) { cfg.NoCopy = true })
		wantLast(witness, election.LogAt{Sync: true, Copy: heartbeat.CopyNone})

		dir := t.TempDir()
		ofLaterRelease := []byte("ILHCOPY9, whose format this release does not know")
		if err := os.WriteFile(filepath.Join(dir, "cache.copy"), ofLaterRelease, 0o600); err != nil {
			t.Fatal(err)
		}
		voter := w.start("v", func(cfg *cache.Config) {
			cfg.Dir = dir
			cfg.Quorum = true
			cfg.Durable = true
		})
		wantLast(voter, election.LogAt{Sync: true, Unreadable: true, Copy: heartbeat.CopyDurable})
	})
}

func TestElectionLearnsThatACopyNeedsASnapshot(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.fabric.SetLink(cachetest.Link{Delay: 400 * time.Millisecond})
		a := w.start("a", nil)
		b := w.start("b", nil)
		a.lead(2)
		b.lead(1)

		b.follow(a, 2)
		if !last[election.LogAt](b).Copying {
			t.Error("a copy with a diverged log does not say that it waits for a snapshot")
		}
	})
}

func TestManagerAnnouncesTheCache(t *testing.T) {
	r := New(Config{})
	c, err := r.OpenCache(cache.Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()

	r.cacheCfg.Quorum = true
	r.cacheCfg.Dir = "state"
	want := election.Config{Cache: c.Addr(), Loopback: true, Commits: true, Kept: true}
	if got := r.describeCache(election.Config{}); !reflect.DeepEqual(got, want) {
		t.Errorf("the election's configuration is %+v, want %+v", got, want)
	}
}

func TestCacheCommitsByTheVotersThatTheElectionNames(t *testing.T) {
	slave := []election.Holder{{Instance: heartbeat.InstanceID{'b'}, Votes: 1}}
	for name, c := range map[string]struct {
		voters     election.Holders
		wantCommit bool
		wantNeeded bool
	}{
		"with a slave":        {voters: election.Holders{Quorum: 2, Own: 1, Slaves: slave}, wantCommit: true},
		"too few votes":       {voters: election.Holders{Quorum: 3, Own: 1, Slaves: slave}},
		"with lent votes":     {voters: election.Holders{Quorum: 2, Own: 1, Lent: 1, Lendable: 1}, wantCommit: true},
		"votes could be lent": {voters: election.Holders{Quorum: 2, Own: 1, Lendable: 1}, wantNeeded: true},
		"forced":              {voters: election.Holders{Quorum: 2, Own: 1, Forced: true}, wantCommit: true},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				byQuorum := func(cfg *cache.Config) { cfg.Quorum = true }
				a := w.start("a", byQuorum)
				b := w.start("b", byQuorum)
				c.voters.Seq = 7
				a.tell(election.Output{Holders: &c.voters})
				a.lead(1)
				b.follow(a, 1)

				if err := a.put(false); (err == nil) != c.wantCommit {
					t.Errorf("the put has returned %v, want a commit = %v", err, c.wantCommit)
				}

				got := last[election.Committed](a)
				wantComplete := len(c.voters.Slaves) > 0 && c.wantCommit
				if got.Seq != 7 || (wantComplete && !slices.Contains(got.Complete, b.id)) {
					t.Errorf("the election has last got %+v, want Seq 7, and b as complete = %v", got, wantComplete)
				}

				if c.wantNeeded {
					go func() { _ = a.put(false) }()
					time.Sleep(time.Second / 2)
					if got := last[election.Committed](a); !got.Lagging || !got.Needed {
						t.Errorf("the election has last got %+v, want that votes are lagging and needed", got)
					}
				}
			})
		})
	}
}

func TestCacheWaitsForVotesThatCouldBeLent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start("a", func(cfg *cache.Config) { cfg.Quorum = true })
		a.tell(election.Output{Holders: &election.Holders{Seq: 1, Quorum: 2, Own: 1, Lendable: 1}})
		a.lead(1)

		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if err := a.cache.AwaitTerm(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a reader has got %v, want it to wait for the votes", err)
		}
	})
}

func TestCacheAcknowledgesNothingWithoutALease(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start("a", nil)
		a.lead(1)
		a.election.hasNoLease.Store(true)
		a.emit(election.Event{})
		if err := a.put(false); !errors.Is(err, cache.ErrNotMaster) {
			t.Errorf("the put has returned %v, want %v", err, cache.ErrNotMaster)
		}
	})
}

func TestCacheFollowsAMasterThatOnlyThePeersHear(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		b := w.start("b", nil)
		b.emit(election.Event{Type: election.EventMaster, Peer: heartbeat.InstanceID{'a'}, Epoch: 5})
		if got := b.cache.Promised().Epoch; got != 5 {
			t.Errorf("the copy has promised to follow the epoch %d, want 5", got)
		}
	})
}

func TestWinnerFetchesWhatItLacks(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start("a", nil)
		b := w.start("b", nil)
		a.lead(1)
		_ = a.put(false)

		barrier := election.Event{Type: election.EventBarrier, Epoch: 2, Addrs: []netip.AddrPort{a.cache.Addr()}}
		b.emit(barrier)
		wantLast(b, election.BarrierDone{Epoch: 2, Log: a.pos(), Brought: true})
		wantLast(a, election.Reigned{Epoch: 2})

		b.emit(barrier)
		wantLast(b, election.BarrierDone{Epoch: 2, Log: a.pos()})

		// A master of an earlier epoch has to move above the one that this copy has promised to follow.
		c := w.start("c", nil)
		b.follow(c, 1)
		wantLast(b, election.Reigned{Epoch: 2})
	})
}

func TestSealSaysWhetherTheSuccessorHasTheLog(t *testing.T) {
	for _, isConnected := range []bool{true, false} {
		inWorld(t, func(t *testing.T, w *world) {
			a := w.start("a", nil)
			b := w.start("b", nil)
			a.lead(3)
			if isConnected {
				b.follow(a, 3)
			}

			a.emit(election.Event{Type: election.EventSeal, Epoch: 3, Peer: b.id})
			wantLast(a, election.Sealed{Epoch: 3, Log: a.pos(), Acked: isConnected})
			if a.put(false) == nil {
				t.Error("the sealed log has accepted a put")
			}
		})
	}
}

func TestElectionLearnsWhatBecomesOfTheMaster(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start("a", nil)
		b := w.start("b", nil)
		a.lead(1)
		b.emit(election.Event{Type: election.EventPeerJoined, Peer: a.id, Addr: a.cache.Addr()})
		wantLast(b, election.Hint{Addr: netip.AddrPortFrom(a.cache.Addr().Addr(), heartbeatPort)})

		b.follow(a, 1)
		if got := last[election.Stream](b); got.Peer != a.id || !got.Open || got.RoundTrip == 0 {
			t.Errorf("the election has last got %+v, want an open stream from a with its round trip", got)
		}

		w.fabric.Kill("a")
		time.Sleep(time.Second)
		wantLast(b, election.Stream{Peer: a.id})
		wantLast(b, election.Refused{Peer: a.id})

		// The keeper may report a death long after it has happened.
		notice := cache.Obituary{Instance: cache.InstanceID(a.id), Secret: [32]byte{2}, Age: 3 * time.Second}
		notice.LastList = cache.Pos{Epoch: 1, N: 4}
		b.informElection(cache.Event{Type: cache.EventObituary, Obituary: notice})
		wantLast(b, election.Died{
			Obituary: heartbeat.Obituary{Instance: a.id, Secret: notice.Secret},
			At:       w.now() - notice.Age,
			LastList: heartbeat.LogPos{Epoch: 1, N: 4},
		})
	})
}

func TestConflictPausesTheCache(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start("a", nil)
		a.lead(1)
		a.emit(election.Event{Type: election.EventConflict, Peer: heartbeat.InstanceID{'b'}, Epoch: 2})
		if !a.cache.Status().Paused {
			t.Error("the master does not wait for the work of the other one")
		}
	})
}

func TestNewManagerRefusesAWrongOrderAndAMissingQuorum(t *testing.T) {
	r := New(Config{})
	if _, err := r.NewManager(failover.Config{}); err == nil {
		t.Error("NewManager has succeeded without a cache")
	}

	bind := netip.MustParseAddrPort("127.0.0.1:0")
	c, err := r.OpenCache(cache.Config{Cluster: "test", Name: "a", Bind: bind, Quorum: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()

	self := heartbeat.InstanceID(c.Instance())
	alone := election.Config{Self: self, Name: "a", Delay: time.Second, Retries: 5}
	if _, err := r.NewManager(failover.Config{Election: alone}); err == nil {
		t.Error("NewManager has accepted an election without a quorum, with which the cache would commit nothing")
	}
}
