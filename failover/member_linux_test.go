package failover

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

func (l lodging) member(id, name string) Named {
	return Named{Dir: filepath.Join(l.above, id), Name: name, ByHost: true, ClusterID: id}
}

// boot starts and stops an instance on a machine with these network cards, and makes it a voter if it is new.
func (l lodging) boot(d Named, cards string) (election.State, Origin) {
	l.t.Helper()
	before := ownCards
	ownCards = func() []string { return strings.Fields(cards) }
	defer func() { ownCards = before }()
	s, st, o := l.open(d)
	if st == (election.State{}) {
		l.save(s, seated())
	}
	_ = s.Close()
	l.editOwner(s.dir, func(lines []string) { lines[2] = "x" + lines[2][1:] })
	return st, o
}

func TestNameIsALabel(t *testing.T) {
	for name, tt := range map[string]struct {
		starts  []string // name and cards
		isSpare bool
	}{
		"a renamed machine":      {starts: []string{"a:1", "b:1", "c:1"}},
		"one card is new too":    {starts: []string{"a:1 2", "b:2 3"}},
		"a container":            {starts: []string{"a:", "b:"}},
		"new hardware":           {starts: []string{"a:1", "a:2"}},
		"a clone":                {starts: []string{"a:1", "b:2"}, isSpare: true},
		"a clone, renamed later": {starts: []string{"a:1", "a:2", "b:2"}, isSpare: true},
		"a clone's second start": {starts: []string{"a:1", "b:2", "b:2"}, isSpare: true},
	} {
		l := lodging{t, t.TempDir()}
		var st election.State
		var o Origin
		for _, start := range tt.starts {
			host, cards, _ := strings.Cut(start, ":")
			st, o = l.boot(l.member("id", host), cards)
		}
		isVoter := st == seated() && o.Node == "a"
		isSpare := st.Mark == 0 && st.Voters == seated().Voters && o.Node == "b"
		if isVoter == tt.isSpare || isSpare != tt.isSpare {
			t.Errorf("%s: state = %+v from %+v, want a spare: %t, and otherwise the voter a", name, st, o, tt.isSpare)
		}
	}
}

func TestIDIsAddedAndRemoved(t *testing.T) {
	l := lodging{t, t.TempDir()}
	with := l.member("id", "a")
	l.boot(with.withoutID(), "1")
	for _, d := range []Named{with, with.withoutID(), with} {
		if st, o := l.boot(d, "1"); st != seated() || o.Node != "a" || !l.hasCopy("id") || !l.hasCopy("a") {
			t.Errorf("%+v: state = %+v from %+v, want the voter a with its cache under both paths", d, st, o)
		}
	}
}

// A container has to be made anew for a new setting, and so has another name.
func TestIDIsAddedUnderANewName(t *testing.T) {
	l := lodging{t, t.TempDir()}
	s, _, _ := l.start("c1")
	l.save(s, seated())
	_ = s.Close()
	if st, o := l.boot(l.member("id", "c2"), ""); st != seated() || o.Node != "c1" {
		t.Errorf("state = %+v from %+v, want %+v with id c1", st, o, seated())
	}
}

func TestStateOfAnotherID(t *testing.T) {
	l := lodging{t, t.TempDir()}
	l.boot(l.member("trial", "a"), "1")
	d := l.member("real", "a")
	if _, _, _, err := d.Open(0); err == nil || !strings.Contains(err.Error(), "was trial") || d.Check() == nil {
		t.Errorf("the id was changed by hand: %v", err)
	}
	if err := os.Mkdir(d.Dir, 0o700); err != nil { // as join does
		t.Fatal(err)
	}
	if st, _ := l.boot(d, "1"); st != (election.State{}) || len(d.Idle()) > 0 {
		t.Errorf("beside a trial: %+v, %v", st, d.Idle())
	}
	d.Dir, d.Chosen = filepath.Join(l.above, "trial"), true
	if _, _, _, err := d.Open(0); err == nil || !strings.Contains(err.Error(), "another cluster") || d.Check() == nil {
		t.Errorf("in the trial's directory: %v", err)
	}
}

func TestPermitIsLostWithTheState(t *testing.T) {
	l := lodging{t, filepath.Join(t.TempDir(), "orders")}
	d := l.member("id", "a")
	if err := statedir.Reserve(d.Dir, "a", true); err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		l.boot(d, "")
		if _, err := os.Stat(statedir.Founder(d.Dir)); (err == nil) != want {
			t.Errorf("want a permit: %v, got %v", want, err)
		}
		_ = os.RemoveAll(d.Dir)
	}
}
