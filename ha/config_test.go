package ha

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestMistakesInConfigAreNamed(t *testing.T) {
	for want, cfg := range map[string]Config{
		"the scheme must be":                    {Addr: "htp://127.0.0.1:80"},
		"the port is above":                     {Addr: "127.0.0.1:80800"},
		"Config.Addr: no request can":           {Addr: "127.0.0.1:0"},
		"Config.Lease: 1000h0m0s is more":       {Lease: 1000 * time.Hour},
		"Config.Lease: delay":                   {Lease: 100 * time.Millisecond},
		"Config.Set: failover.delay: delay":     {Set: []string{"failover.delay=10"}},
		"failover.quorum is also set by Config": {Quorum: 2, Set: []string{"failover.quorum = 3"}},
	} {
		cfg.Name = "a"
		got := fmt.Sprint(cfg.validate())
		if s, err := cfg.load([]string{"HOME=" + t.TempDir()}); err == nil {
			got += fmt.Sprint(s.Warnings)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from %s", want, got)
		}
	}
}

func TestSetMayRepeatAFieldButNotContradictIt(t *testing.T) {
	for set, wantRefusal := range map[string]bool{
		"failover.cluster=orders": false,
		"failover.name = a":       false,
		"failover.cluster=other":  true,
		"failover.name=b":         true,
	} {
		cfg := Config{Cluster: "orders", Name: "a", Set: []string{set}}
		if err := cfg.validate(); (err != nil) != wantRefusal {
			t.Errorf("%s: error = %v, want a refusal: %v", set, err, wantRefusal)
		}
	}
}
