package statedir

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

func member(node byte, mark uint16, seen int64) []Member {
	id := announce.Machine{Node: [4]byte{node}, Mark: mark}
	return []Member{{ID: id, Name: string(rune(node)), Seen: time.Unix(seen, 0)}}
}

func TestRemovalLasts(t *testing.T) {
	c := member('c', 2, 100)
	before := List{}.Observe(c)
	removed := before.Remove(c, Removal{Final: true}, time.Unix(50, 0)) // by a clock that is behind
	forgotten := before.Remove(c, Removal{}, time.Unix(900, 0))
	renamed := member('x', 1, 10)
	renamed[0].Name = "c"
	for name, tt := range map[string]struct {
		list List
		want int
	}{
		"a peer has missed the removal":   {before.Merge(removed), 0},
		"it has missed a reinstall too":   {List{Members: member('c', 1, 10)}.Merge(removed), 0},
		"the removed one returns":         {removed.Observe(member('c', 2, 200)), 0},
		"it was forgotten elsewhere too":  {removed.Merge(forgotten).Observe(member('c', 2, 999)), 0},
		"it is installed anew":            {removed.Observe(member('c', 3, 20)), 1},
		"a forgotten one stays away":      {forgotten.Merge(before), 0},
		"a forgotten one returns":         {forgotten.Observe(member('c', 2, 200)), 1},
		"a renamed one is installed anew": {List{Members: renamed}.Observe(c), 1},
		"a member is installed anew":      {before.Observe(member('c', 3, 200)), 1},
	} {
		if len(tt.list.Members) != tt.want {
			t.Errorf("%s: the list = %+v, want %d members", name, tt.list, tt.want)
		}
	}
}

// Instances request each other's lists for as long as the digests differ.
func TestListsConverge(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		var lists [3]List
		for step := range uint64(30) {
			l, m := &lists[r.IntN(3)], member('a'+byte(r.IntN(4)), uint16(r.IntN(2)), r.Int64N(20))
			switch r.IntN(4) {
			case 0:
				*l = l.Remove(m, Removal{Final: r.IntN(2) == 0, List: announce.Version{Epoch: step}}, m[0].Seen)
			case 1:
				*l = l.Merge(lists[r.IntN(3)])
			default:
				*l = l.Observe(m)
			}
		}
		for i := range 9 {
			lists[i%3] = lists[i%3].Merge(lists[(i+2)%3])
		}
		if d := lists[0].Digest(); d != lists[1].Digest() || d != lists[2].Digest() {
			t.Fatalf("seed %d: %+v", seed, lists)
		}
	}
}

func TestMembersFile(t *testing.T) {
	const stored = `{"members":[{"id":{"Node":[1,2,3,4],"Mark":5},"name":"a","address":"192.0.2.1:2710",` +
		`"version":"0.3.0","seen":"2030-01-01T00:00:00Z"}],"removals":[{"id":{"Node":[6,7,8,9],"Mark":1},"name":"c",` +
		`"address":"192.0.2.3:2710","seen":"2030-01-02T00:00:00Z","final":true,"list":{"Epoch":3,"N":4}}]}`
	dir := t.TempDir()
	file := filepath.Join(dir, "members")
	if err := os.WriteFile(file, []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}
	l := ReadList(dir)
	if r := l.Removals[0]; fmt.Sprint(r.ID, r.Final, r.List) != "{[6 7 8 9] 1} true {3 4}" {
		t.Errorf("the removal is %+v", r)
	}
	err := l.Write(dir)
	if b, _ := os.ReadFile(file); err != nil || string(b) != stored {
		t.Errorf("written as %s: %v", b, err)
	}
}
