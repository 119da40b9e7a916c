package stream

import (
	"bufio"
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// leaseScene is a stream whose instance has the least that is ever left of the advised lease.
type leaseScene struct {
	Calls
	// leaseAnswer is what follows the tag in the instance's answers.
	leaseAnswer string
	leaseCalls  int
}

const leastLeft = 2200 * time.Millisecond

func newLeaseScene() *leaseScene {
	s := &stream{open: map[int64]chan verdict{}}
	s.writing = true // so the lines stay in s.lines
	left := fmt.Sprint(leastLeft.Milliseconds())
	return &leaseScene{Calls: Calls{s}, leaseAnswer: left}
}

// serve plays the instance for the duration d.
func (s *leaseScene) serve(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); synctest.Wait() {
		time.Sleep(5 * time.Millisecond)
		synctest.Wait()

		mu.Lock()
		lines := bufio.NewScanner(bytes.NewReader(s.s.lines))
		s.s.lines = nil
		mu.Unlock()

		for lines.Scan() {
			tag, _, _ := strings.Cut(lines.Text(), "\t")
			s.leaseCalls++
			s.s.dispatchAnswers([]byte(tag + "\t" + s.leaseAnswer + "\n"))
		}
	}
}

// expectToOutlastPauses checks, for three seconds, that a permission covers a pause of 2.1 s and ends within the lease.
func (s *leaseScene) expectToOutlastPauses(t *testing.T, until func() time.Time) {
	t.Helper()
	for range 300 {
		s.serve(10 * time.Millisecond)
		if left := time.Until(until()); left < 2100*time.Millisecond || left > leastLeft {
			t.Errorf("the permission lasts for %v, want 2.1s to %v", left, leastLeft)
			return
		}
	}
}

type fakeTenant struct {
	until    atomic.Pointer[time.Time]
	excluded atomic.Int32
}

func (f *fakeTenant) Follow(end LeaseEnd) { f.until.Store(new(end.Clamp(f.Until()))) }
func (f *fakeTenant) Exclude()            { f.excluded.Add(1) }
func (f *fakeTenant) Until() time.Time    { return *f.until.Load() }

func (s *leaseScene) join(delivery uint64) *fakeTenant {
	f := new(fakeTenant)
	f.until.Store(new(time.Now().Add(leastLeft)))
	s.JoinLease(f, delivery, f.Until())
	return f
}

func TestOneCallRenewsAllDeliveries(t *testing.T) {
	for _, n := range []uint64{1, 1000} {
		synctest.Test(t, func(t *testing.T) {
			s := newLeaseScene()
			var all []*fakeTenant
			for i := range n {
				all = append(all, s.join(i+1))
			}
			s.expectToOutlastPauses(t, all[n-1].Until)

			for _, f := range all {
				s.LeaveLease(f)
			}
			s.serve(time.Second)
			if s.leaseCalls != 60 {
				t.Errorf("%d deliveries have made %d calls in 3 s, want 60, and none after their end", n, s.leaseCalls)
			}
		})
	}
}

func TestSlowAnswerCountsFromItsCallAndSkipsLaterWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseScene()
		early := s.join(1)
		want := early.Until().Add(leaseInterval)
		time.Sleep(time.Second)

		late := s.join(2)
		wantLate := late.Until()
		s.serve(time.Millisecond)
		if !early.Until().Equal(want) || !late.Until().Equal(wantLate) {
			t.Errorf("the permissions end at %v and %v, want %v and %v", early.Until(), late.Until(), want, wantLate)
		}
	})
}

func TestExcludedDeliveryIsNotRenewed(t *testing.T) {
	for answer, wantOther := range map[string]int32{
		"2200\t" + `{"excluded":[1]}`: 0,
		"2200\t{":                     1,
		`{"kind":"not-master"}`:       1,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newLeaseScene()
			s.leaseAnswer = answer
			first, other := s.join(1), s.join(2)
			before := first.Until()

			s.serve(time.Second)
			if n := first.excluded.Load(); n != 1 || !first.Until().Equal(before) {
				t.Errorf("%q: excluded %d times, expires at %v, want once and %v", answer, n, first.Until(), before)
			}
			if n := other.excluded.Load(); n != wantOther {
				t.Errorf("%q: the other delivery is excluded %d times, want %d", answer, n, wantOther)
			}
		})
	}
}

func TestPermissionShrinksWithTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseScene()
		tenant := s.join(1)
		s.leaseAnswer = "300"
		s.serve(2 * leaseInterval)
		if left := time.Until(tenant.Until()); left > 300*time.Millisecond {
			t.Errorf("the permission lasts for %v, want at most 300ms", left)
		}
	})
}

func TestAnswerAfterAPauseDoesNotShortenThePermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseScene()
		tenant := s.join(1)
		want := tenant.Until()

		time.Sleep(2 * time.Second)
		s.leaseAnswer = "200"
		s.serve(time.Millisecond)
		if got := tenant.Until(); !got.Equal(want) {
			t.Errorf("the permission ends at %v, want %v", got, want)
		}
	})
}
