package config

import "testing"

func TestOnlyAHomeThatDoesNotLastGetsAWarning(t *testing.T) {
	for _, lasts := range []bool{true, false} {
		s, err := Load(Source{Hostname: "h", Home: func() (string, bool) { return "/state", lasts }})
		if err != nil {
			t.Fatal(err)
		}
		if want := "/state/interlok-ha/default/h"; s.StateDir != want {
			t.Errorf("state directory = %s, want %s", s.StateDir, want)
		}

		warns := match(textsOf(s.Warnings), "failover.state.dir: there is no home directory")
		if warns == lasts {
			t.Errorf("the home lasts: %t, and the warnings are %q", lasts, s.Warnings)
		}
	}
}

// Only a home that is surely another's is passed over.
func TestForeignHome(t *testing.T) {
	for _, tt := range []struct {
		home  string
		known bool
		can   string
		want  bool
	}{
		{"/", false, "", true},
		{"/", true, "", true}, // as Podman writes it into /etc/passwd
		{"/root", false, "", true},
		{"/home/u", true, "", false}, // not mounted yet
		{"/home/u", false, "/home/u", false},
		{"/", false, "/.local/state", false}, // a volume
	} {
		if got := notOwnHome(tt.home, tt.known, func(dir string) bool { return dir == tt.can }); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}

func TestQuorumRefusesATemporaryStateDirectory(t *testing.T) {
	src := Source{Hostname: "h", Home: func() (string, bool) { return "/tmp/interlok-ha-7", false }}
	for sets, want := range map[string]string{
		"key=none":                               "",
		"key=none quorum=2":                      "failover.state.dir: there is no home directory",
		"key=none quorum=2 state.dir=/tmp/votes": "",
	} {
		if got := faultsOf(src, sets); !match(got, want) {
			t.Errorf("%q has the faults %q, want %q", sets, got, want)
		}
	}
}

// Without HOME the state goes where the system says that the user lives, and
// where that cannot be written, to a folder that does not last.
func TestHome(t *testing.T) {
	yes, no := func(string) bool { return true }, func(string) bool { return false }
	for _, tt := range []struct {
		home  string
		can   func(string) bool
		want  string
		lasts bool
	}{
		{"/home/u", yes, "/home/u/.local/state", true},
		{"/nonexistent", no, "/tmp/interlok-ha-7", false},
		{"", yes, "/tmp/interlok-ha-7", false},
	} {
		dir, lasts := homeOr(tt.home, 7, "/tmp", tt.can)
		if dir != tt.want || lasts != tt.lasts {
			t.Errorf("home %q: got %s, %v, want %s, %v", tt.home, dir, lasts, tt.want, tt.lasts)
		}
	}
}
