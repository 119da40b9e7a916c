package profiler_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// failoverFactory is the name that the plugin "failover" has in the settings of Interlok.
const failoverFactory = "com.adaptris.failover.plugin.FailoverInterlokPluginFactory"

func TestRegistry(t *testing.T) {
	profiler.RestoreRegistryAfter(t)

	made := new(tape)
	good := func(cfg profiler.PluginConfig) (profiler.Plugin, error) {
		if cfg.Name != "test-good" {
			t.Errorf("the factory hears of %q", cfg.Name)
		}
		return made, nil
	}
	bad := func(profiler.PluginConfig) (profiler.Plugin, error) { return nil, errors.New("no disk") }
	none := func(profiler.PluginConfig) (profiler.Plugin, error) { return nil, nil }
	for _, r := range []struct {
		name    string
		factory profiler.Factory
		want    string
	}{
		{"test-good", good, ""},
		{"test-bad", bad, ""},
		{"test-none", none, ""},
		{"test-good", bad, "taken"},
		{"", good, "must not be empty"},
		{"a,b", good, "must not be empty"},
		{"test-nil", nil, "must not be empty"},
	} {
		if err := profiler.Register(r.name, r.factory); (err == nil) != (r.want == "") || err != nil && !strings.Contains(err.Error(), r.want) {
			t.Errorf("Register(%q): %v, want %q", r.name, err, r.want)
		}
	}

	given := new(tape)
	cfg := profiler.PluginConfig{Given: map[string]profiler.Plugin{"failover": given}}
	for _, test := range []struct {
		names, err string
		want       []profiler.Plugin
	}{
		{"", "", nil},
		{"test-good", "", []profiler.Plugin{made}},
		{" failover , test-good,failover,", "", []profiler.Plugin{given, made}},
		{failoverFactory + ",failover", "", []profiler.Plugin{given}},
		{"test-good,otel", `open plugin "otel": no such plugin; known are failover, test-bad, test-good, test-none`, nil},
		{"test-bad", `open plugin "test-bad": no disk`, nil},
		{"test-none", "factory returned neither a plugin nor an error", nil},
	} {
		got, err := profiler.Open(test.names, cfg)
		if (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("Open(%q): %v, want %q", test.names, err, test.err)
		}
		if err := profiler.Check(test.names, "failover"); (err != nil) != strings.Contains(test.err, "no such plugin") {
			t.Errorf("Check(%q): %v; Open: %q", test.names, err, test.err)
		}
		if len(got) != len(test.want) {
			t.Errorf("Open(%q): %d plugins, want %d", test.names, len(got), len(test.want))
			continue
		}
		for i := range got {
			if got[i] != test.want[i] {
				t.Errorf("Open(%q): plugin %d is another one", test.names, i)
			}
		}
	}
}

func TestFailoverNeedsAnInstance(t *testing.T) {
	t.Setenv("INTERLOK_HA_SOCKET", "")
	_, open := profiler.Open(failoverFactory, profiler.PluginConfig{})
	_, list := profiler.Inherited(t.Context())
	for _, err := range []error{open, list} {
		if err == nil || !strings.Contains(err.Error(), "interlok-ha run -- PROGRAM") {
			t.Errorf("the error does not say how to start an instance: %v", err)
		}
	}
}
