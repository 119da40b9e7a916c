package announce

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// From any list to any other one there is a way, and on it no two majorities miss each other.
func TestVotersStep(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	most := 1 // votes of one voter; with more than one, or a single voter, there may be no way without the one that goes
	random := func() Voters {
		v := Voters{Quorum: uint8(1 + r.IntN(4))}
		for range 20 {
			v.Add(Seat{Node: [4]byte{byte(r.IntN(8))}, Mark: uint16(1 + r.IntN(2)), Votes: uint8(1 + r.IntN(most))})
		}
		return v
	}
	for i := range effort.Count(500, 3000) {
		most = 1 + i%2
		v, want := random(), random()
		for steps := 0; !taken(v).Same(want); steps++ {
			next := v.Step(want, func(w Voters) bool { return w.Total() >= int(w.Quorum) })
			if next.Same(v) && (most > 1 || v.Quorum == 1) {
				break
			}
			if next.Same(v) || steps > 40 {
				t.Fatalf("after %d steps %+v does not become %+v", steps, v, want)
			}
			if missed(v, next) {
				t.Fatalf("%+v and %+v have majorities without a common voter", v, next)
			}
			v = next
		}
	}
}

// taken is the list without vacant seats.
func taken(v Voters) Voters {
	w := Voters{Quorum: v.Quorum}
	for _, s := range v.Seats {
		if s.Mark != Vacant {
			w.Add(s)
		}
	}
	return w
}

// missed tries all majorities of both lists.
func missed(v, w Voters) bool {
	var voters []Seat
	for _, s := range append(v.Seats[:], w.Seats[:]...) {
		same := func(t Seat) bool { return t.Node == s.Node && t.Mark == s.Mark }
		if s.Votes > 0 && s.Mark != Vacant && !slices.ContainsFunc(voters, same) {
			voters = append(voters, s)
		}
	}
	votes := func(l *Voters, set int) (n int) {
		for i, s := range voters {
			if j, sure := l.Find(s); set>>i&1 != 0 && j >= 0 && sure {
				n += int(l.Seats[j].Votes)
			}
		}
		return n
	}
	for set := range 1 << len(voters) {
		if votes(&v, set) >= int(v.Quorum) && votes(&w, ^set) >= int(w.Quorum) {
			return true
		}
	}
	return false
}

// An instance of an earlier release has no mark. Its seat may wait for another one nevertheless.
func TestVacantSeatOfAnEarlierRelease(t *testing.T) {
	seat := func(node byte, mark uint16) Seat { return Seat{Node: [4]byte{node}, Mark: mark, Votes: 1} }
	v := Voters{Quorum: 2, Seats: [MaxSeats]Seat{seat('a', 1), seat('b', 1), seat('x', Vacant)}}
	if i, sure := v.Find(seat('x', 0)); i != 2 || sure {
		t.Errorf("found on seat %d, sure: %v", i, sure)
	}
	want := Voters{Quorum: 2, Seats: [MaxSeats]Seat{seat('a', 1), seat('x', 0), seat('d', 1)}}
	if next := v.Step(want, func(Voters) bool { return true }); missed(v, next) {
		t.Errorf("%+v and %+v have majorities without a common voter", v, next)
	}
}
