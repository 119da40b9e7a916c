package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// masterOfThree is the standing of the master a, beside the slave b and the witness w.
func masterOfThree() standing {
	return standing{name: "a", member: true, otherMembers: 2, machinesNeeded: 2, status: &admin.Status{
		Instance: admin.Instance{Role: admin.RoleMaster},
		Master:   &admin.Master{Name: "a"},
		Peers:    []admin.Peer{{Name: "b"}, {Name: "w", Candidate: new(false)}},
		Votes:    heard("abw"),
		Cache:    &admin.Cache{InSync: []string{"b", "w"}},
	}}
}

func heard(names string, spares ...string) *admin.Votes {
	var voters []admin.Voter
	for _, name := range []string{"a", "b", "w"} {
		voters = append(voters, admin.Voter{Name: name, Votes: 1, Heard: strings.Contains(names, name)})
	}
	return &admin.Votes{Needed: 2, Voters: admin.ListOf(voters), Spares: admin.ListOf(spares)}
}

func TestWhoMayLeave(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*standing)
		harm   string
		last   bool
	}{
		"all is well":       {func(*standing) {}, "", false},
		"a voter is dead":   {func(s *standing) { s.status.Votes = heard("ab") }, "majority", false},
		"a spare stands in": {func(s *standing) { s.status.Votes = heard("ab", "d") }, "", false},
		"nobody is in sync": {func(s *standing) { s.status.Cache.InSync = nil }, "only complete copy", false},
		"b is drained":      {func(s *standing) { s.status.Peers[0].Barred = "drained" }, "no other machine", false},
		"stopped":           {func(s *standing) { s.status, s.otherMembers = nil, 1 }, "does not answer", false},
		"cut off":           {func(s *standing) { s.status.Master, s.status.Peers = nil, nil }, "no master", false},
		"a wrong init":      {func(s *standing) { *s = standing{founder: true} }, "", true},
		"a wrong join":      {func(s *standing) { *s = standing{} }, "", false},
		"the others have left": {func(s *standing) {
			s.status.Master, s.status.Peers, s.otherMembers = nil, nil, 1
		}, "no master", true},
		"the service fails on b": {func(s *standing) {
			s.status.Instance.Role, s.status.Service = admin.RoleSlave, &admin.Service{State: admin.ServiceDown}
		}, "service is down", false},
	} {
		s := masterOfThree()
		tt.change(&s)
		harm, _ := s.harmOfLeaving()
		if !strings.Contains(harm, tt.harm) || tt.harm == "" && harm != "" || s.isLastMember() != tt.last {
			t.Errorf("%s: harm %q and last %v, want %q and %v", name, harm, s.isLastMember(), tt.harm, tt.last)
		}
	}
}

func put(t *testing.T, path, text string) {
	t.Helper()
	if err := (file{path: path, text: text}).write(); err != nil {
		t.Fatal(err)
	}
}

func TestPurgeOfAChosenDirectory(t *testing.T) {
	for id, want := range map[string]string{"ours": "cache.db shop", "theirs": "cache.copy cache.db home shop"} {
		dir := t.TempDir()
		for _, name := range []string{"cache.copy", "cache.db", "home", "shop/lock"} {
			put(t, filepath.Join(dir, name), id+"\n")
		}
		l := Leave{Settings: settingsWith(t, keyID, "ours", keyStateDir, dir)}
		if err := l.purgeState(); err != nil {
			t.Fatal(err)
		}
		var left []string
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			left = append(left, e.Name())
		}
		if strings.Join(left, " ") != want {
			t.Errorf("of %s, %v remain; want %s", id, left, want)
		}
	}
}
