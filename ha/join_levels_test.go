package ha_test

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestJoinFailsBesideAnOldRelease(t *testing.T) {
	system.Test(t)
	const cluster, delay = "old", 100 * time.Millisecond
	id := heartbeat.InstanceID{1}
	port := system.FreePort(t)
	cachePort := system.FreePort(t)

	conn, err := net.Dial("udp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		defer conn.Close()
		codec, _ := heartbeat.NewCodec(cluster, 0)
		p := heartbeat.Packet{
			Kind: heartbeat.KindHeartbeat, State: heartbeat.StateSlave,
			Instance: id, Name: "b", Delay: delay, Retries: 10,
			Cache: netip.MustParseAddrPort(fmt.Sprint("127.0.0.1:", cachePort)),
		}
		for ; t.Context().Err() == nil; time.Sleep(delay / 10) {
			p.Seq++
			datagram, _ := codec.Seal(nil, &p)
			_, _ = conn.Write(datagram) // It is refused until the instance listens.
		}
	})

	set := []string{
		"failover.interface=lo", "failover.peers=127.0.0.1", fmt.Sprint("failover.port=", port),
		"failover.delay=100", "failover.retries=10", "failover.state.dir=" + t.TempDir() + "/a",
	}
	c, err := ha.Join(t.Context(), ha.Config{Cluster: cluster, Name: "a", Log: slog.New(slog.DiscardHandler), Set: set})
	if err == nil {
		_ = c.Close()
	}
	want := `"b" runs a release before ` + release.OldestVersion
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Join = %v, want %q in it", err, want)
	}
}
