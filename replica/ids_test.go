package replica

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Open chooses an id if the program sets none. No slave could follow such a master, which would then commit alone.
func TestNewManagerRefusesAnotherIDThanTheCaches(t *testing.T) {
	r := New(Config{})
	c, err := r.OpenCache(cache.Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()

	cfg := election.Config{Self: heartbeat.InstanceID{1}, Name: "a", Delay: time.Second, Retries: 5}
	_, err = r.NewManager(failover.Config{Election: cfg})
	if err == nil || !strings.Contains(err.Error(), "different ids") {
		t.Errorf("with two ids, NewManager returns %v", err)
	}

	cfg.Self = heartbeat.InstanceID(c.Instance())
	if _, err := r.NewManager(failover.Config{Election: cfg}); err != nil {
		t.Errorf("with one id, NewManager returns %v", err)
	}
}
