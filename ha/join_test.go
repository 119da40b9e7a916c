package ha_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// What Join refuses is said in terms of Config, and what to write instead.
func TestJoinRefuses(t *testing.T) {
	set, end := alone("a")
	defer end()
	for _, tt := range []struct {
		cfg  ha.Config
		want string
	}{
		{ha.Config{Cluster: "a/b"}, "ha: Config.Cluster: "},
		{ha.Config{Cluster: "try", Name: "a/b"}, "ha: Config.Name: "},
		{ha.Config{Cluster: "try", Name: "a", Set: []string{"failover.quorum=x"}}, "ha: Config.Set: failover.quorum: "},
		{ha.Config{Cluster: "try", Name: "a", Set: append([]string{"failover.quorum=2", "failover.witness=postgres://u@localhost/d"}, set...)}, `no driver for postgres; add the line import _ "github.com/`},
		{ha.Config{Cluster: "try", Name: "a", Quorum: -1}, "ha: Config.Quorum: "},
		{ha.Config{Cluster: "try", Name: "a", Peers: []string{"a b"}}, "ha: Config.Peers: "},
		{ha.Config{Cluster: "try", Addr: "a.example:80", Peers: []string{"b.example:80"}}, "write the host alone"},
		{ha.Config{Cluster: "try", Name: "a", KeyFile: "/no/such/key"}, "ha: Config.KeyFile: "},
		{ha.Config{Cluster: "try", Name: "a", Lease: 1}, "ha: Config.Lease: 1ns is less"},
		{ha.Config{Cluster: "try", Quorum: 2, Set: []string{"failover.quorum=3"}}, "also set by Config.Quorum"},
		{ha.Config{Cluster: "try", Maps: []string{strings.Repeat("x", 256)}}, "ha: Config.Maps: the name "},
		{ha.Config{Cluster: "try", Maps: make([]string, 63)}, "ha: Config.Maps: 63 maps are more than 62"},
		{ha.Config{Cluster: "try", Name: "a", Addr: ":8080"}, "such as 192.0.2.1:8080"},
		{ha.Config{Cluster: "try", Name: "a", Addr: "0.0.0.0:8080"}, "such as 192.0.2.1:8080"},
	} {
		if c, err := ha.Join(t.Context(), tt.cfg); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%+v: %v, want %q", tt.cfg, err, tt.want)
			if err == nil {
				_ = c.Close()
			}
		} else {
			t.Log(err)
		}
	}

	cfg := ha.Config{Cluster: "try", Name: "a", Set: set}
	c, err := ha.Join(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ha.Join(t.Context(), cfg); !errors.Is(err, ha.ErrRunning) {
		t.Errorf("the same name again: %v", err)
	} else {
		t.Log(err)
	}
	if got := c.Version(); got != release.Version {
		t.Errorf("the instance announces the version %q, want %q", got, release.Version)
	}
	if _, err := c.Map("colors"); err == nil || !strings.Contains(err.Error(), "Config.Maps") {
		t.Errorf("an unknown map: %v", err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if err := c.Put(t.Context(), "k", nil); err == nil {
		t.Error("put after Close")
	} else {
		t.Log(err)
	}
}

// A master that has lost its quorum stays master until its lease ends. It acknowledges no put in that time,
// because the next master would not have the entry.
func TestNoPutWithoutAQuorum(t *testing.T) {
	system.Test(t)
	t.Run("one vote each", func(t *testing.T) { noPutAlone(t, "failover.quorum=2") })
	t.Run("two votes each", func(t *testing.T) { noPutAlone(t, "failover.quorum=3", "failover.votes=2") })
}

func noPutAlone(t *testing.T, votes ...string) {
	votes = append(votes, "failover.retries=40")
	var all []*ha.Cluster
	for _, name := range []string{"a", "b"} {
		set, end := alone(name)
		defer end()
		c, err := ha.Join(t.Context(), ha.Config{Cluster: fmt.Sprint("quorum-", os.Getpid()), Name: name, Set: append(set, votes...)})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		all = append(all, c)
	}
	for _, c := range all {
		for m := range c.Changes(t.Context()) {
			if m.Name != "" {
				break
			}
		}
	}
	if all[0].Who().Name != "a" {
		slices.Reverse(all)
	}
	if err := all[0].Put(t.Context(), "with a slave", nil); err != nil {
		t.Fatal(err)
	}
	if err := all[1].Close(); err != nil {
		t.Fatal(err)
	}
	if err := all[0].Put(t.Context(), "alone", nil); !errors.Is(err, ha.ErrNotMaster) {
		t.Errorf("the put of a master without slaves returned %v", err)
	}
}
