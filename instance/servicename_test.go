package instance

import (
	"context"
	"slices"
	"strings"
	"testing"
)

// unnamed returns the configuration of an instance whose cluster has no name.
func (c *cluster) unnamed(name string, set ...string) Config {
	cfg := c.config(name)
	namesCluster := func(kv string) bool { return strings.HasPrefix(kv, "failover.cluster=") }
	cfg.Set = append(slices.DeleteFunc(cfg.Set, namesCluster), set...)
	return cfg
}

func TestServiceIsAnnouncedOnlyWithoutAClusterNameAndAKey(t *testing.T) {
	c := newCluster(t)
	for setting, want := range map[string]bool{
		"failover.retries=10":      true,
		"failover.key=none":        true,
		"failover.cluster=default": false,

		"failover.key=" + strings.Repeat("Ab1", 14) + "c=": false,
	} {
		cfg := c.unnamed("a", setting)
		cfg.Command = []string{"billing"}
		if err := cfg.fillDefaults(); err != nil {
			t.Fatal(err)
		}

		n := &Node{settings: cfg.Settings, cfg: cfg}
		if got := n.announcedService() != 0; got != want {
			t.Errorf("with %s the service is announced: %v, want %v", setting, got, want)
		}
	}
}

func TestInstanceWithAnotherServiceDoesNotJoin(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	expect(t, "a master", c.run(c.unnamed("a"), idle).masters)

	cfg := c.unnamed("x")
	cfg.Command = []string{"sleep", "3600"}
	if err := cfg.fillDefaults(); err != nil {
		t.Fatal(err)
	}
	stranger, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := stranger.Run(ctx); err == nil || !strings.Contains(err.Error(), "set failover.cluster") {
		t.Errorf("the stranger's run ends with %v, want the advice to name its cluster", err)
	}
}
