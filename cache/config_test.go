package cache

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestOpenNamesTheInvalidSetting(t *testing.T) {
	caches := func(specs ...Spec) func(*Config) {
		return func(cfg *Config) { cfg.Caches = specs }
	}
	unkept := func(cfg *Config) {
		durableIn(t.TempDir())(cfg)
		cfg.Unkept = true
	}

	for _, tt := range []struct {
		name   string
		change func(*Config)
		want   string
	}{
		{"no cluster", func(cfg *Config) { cfg.Cluster = "" }, "cache: Cluster"},
		{"long cluster", func(cfg *Config) { cfg.Cluster = strings.Repeat("c", 64) }, "cache: Cluster"},
		{"no name", func(cfg *Config) { cfg.Name = "" }, "cache: Name"},
		{"long name", func(cfg *Config) { cfg.Name = strings.Repeat("n", 64) }, "cache: Name"},
		{"no address", func(cfg *Config) { cfg.Bind = netip.AddrPort{} }, "Bind is not set"},
		{"cache without a name", caches(Spec{}), "a cache's Name"},
		{"cache with a long name", caches(Spec{Name: strings.Repeat("n", 256)}), "a cache's Name"},
		{"two caches of one name", caches(Spec{Name: "x"}, Spec{Name: "x"}), "a cache's Name"},
		{"negative MaxEntries", caches(Spec{Name: "x", MaxEntries: -1}), "must not be negative"},
		{"negative TimeToIdle", caches(Spec{Name: "x", TimeToIdle: -1}), "must not be negative"},
		{"negative TimeToLive", caches(Spec{Name: "x", TimeToLive: -1}), "must not be negative"},
		{"MaxMessages alone", func(cfg *Config) { cfg.MaxMessages = 1 }, "MaxMessages needs Format.WorkflowOf"},
		{"empty Maps", func(cfg *Config) { cfg.Maps = &Maps{} }, "Maps needs Format.ID"},
		{"durable without a directory", durableIn(""), "Durable needs Dir"},
		{"durable and unkept", unkept, "excludes Unkept"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			host := newGossipNet().host(1)
			cfg := Config{Cluster: "test", Name: "a", Bind: host.addr(), Network: host}
			tt.change(&cfg)

			c, err := Open(cfg)
			if err == nil {
				_ = c.Close()
			}
			if !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("Open = %v, want an error with %q", err, tt.want)
			}
		})
	}
}

func TestOpenAcceptsNamesOfTheGreatestLength(t *testing.T) {
	openCache(t, func(cfg *Config) {
		cfg.Cluster = strings.Repeat("c", 63)
		cfg.Name = strings.Repeat("n", 63)
		cfg.Caches = []Spec{{Name: strings.Repeat("n", 255)}}
	})
}

func TestOnlyKeysWithThePartPrefixAreExemptFromMaxInFlight(t *testing.T) {
	for _, tt := range []struct {
		prefix, key string
		want        error
	}{
		{"part/", "part/1", nil},
		{"part/", "work", ErrFull},
		{"", "part/1", ErrFull},
	} {
		t.Run(fmt.Sprintf("prefix=%s,key=%s", tt.prefix, tt.key), func(t *testing.T) {
			a := openMaster(t, func(cfg *Config) {
				cfg.MaxInFlight = 1
				cfg.Format.PartPrefix = tt.prefix
			})
			a.write("1", asInFlight, "first")

			_, err := a.named().Write(t.Context(), tt.key, nil, asInFlight)
			wantCallResult(t, fmt.Sprintf("Write of %q with the prefix %q", tt.key, tt.prefix), err, tt.want)
		})
	}
}
