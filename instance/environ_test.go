package instance

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
)

// The key can be given in the environment; the command and the health check do not see it.
func TestKeyIsNotPassedOn(t *testing.T) {
	c := newCluster(t)
	cfg := c.config("a")
	environ := append(cfg.Environ, "INTERLOK_HA_FAILOVER_KEY=AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=", "INTERLOK_HA_FAILOVER_KEY_FILE=")
	s, err := config.Load(config.Source{Environ: environ, Sets: cfg.Set, Hostname: "test"})
	if err != nil || len(s.Keys) != 1 {
		t.Fatalf("Load = %+v, %v; want settings with one key", s, err)
	}
	n, err := New(Config{Settings: s, Environ: environ, SocketPath: cfg.SocketPath})
	if err != nil {
		t.Fatal(err)
	}
	defer n.close()
	if want := append(cfg.Environ, "INTERLOK_HA_FAILOVER_KEY_FILE="); !slices.Equal(n.cfg.Environ, want) {
		t.Errorf("got %q, want %q", n.cfg.Environ, want)
	}
}
