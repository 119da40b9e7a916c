package instance

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// recordedCluster is the name of the cluster in which the files of testdata/peers were recorded.
const recordedCluster = "trial"

// playRecordedPeer repeats the recorded heartbeat of a release's instance b to a port, and answers each request with
// its recorded report. Only the sequence number and the address of the cache change. It returns that address.
func playRecordedPeer(t *testing.T, version string, port int) netip.AddrPort {
	t.Helper()
	var recorded struct {
		Heartbeat string
		Answer    json.RawMessage
	}
	b, err := os.ReadFile("testdata/peers/" + version + ".json")
	mustSucceed(t, err)
	mustSucceed(t, json.Unmarshal(b, &recorded))

	var p heartbeat.Packet
	codec, _ := heartbeat.NewCodec(recordedCluster, 0)
	datagram, _ := hex.DecodeString(recorded.Heartbeat)
	mustSucceed(t, codec.Open(datagram, &p))

	peer, err := cache.Open(cache.Config{
		Cluster:  recordedCluster,
		Name:     p.Name,
		Instance: cache.InstanceID(p.Instance),
		Bind:     netip.MustParseAddrPort("127.0.0.1:0"),
		Answer:   func(netip.AddrPort, cachetypes.Question) []byte { return recorded.Answer },
	})
	mustSucceed(t, err)
	p.Cache = peer.Addr()

	conn, err := net.Dial("udp", fmt.Sprint("127.0.0.1:", port))
	mustSucceed(t, err)
	var playing sync.WaitGroup
	t.Cleanup(playing.Wait)
	playing.Go(func() { _ = peer.Run(t.Context()) })
	playing.Go(func() {
		defer conn.Close()
		async.Poll(t.Context(), p.Delay, func() bool {
			p.Seq++
			datagram, _ = codec.Seal(nil, &p)
			_, _ = conn.Write(datagram) // It is refused until the instance listens.
			return false
		})
	})
	return p.Cache
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openBesideRecorded opens an instance a of the recorded cluster, which only receives what is sent to its port.
func openBesideRecorded(t *testing.T) (n *Node, port int) {
	t.Helper()
	system.Test(t)
	c := newCluster(t)
	n, err := Open(c.config("a", "failover.cluster="+recordedCluster, "failover.peers=127.0.0.1"), idle)
	mustSucceed(t, err)
	return n, int(c.port)
}

// runUntilCleanup runs the instance until the test ends, and returns a channel with the result of Run.
func runUntilCleanup(t *testing.T, n *Node) <-chan error {
	ended := make(chan error, 1)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { ended <- n.Run(t.Context()) })
	expect(t, "the API", n.Ready())
	return ended
}

func awaitStatus(t *testing.T, n *Node, what string, holds func(admin.Status) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if !async.Poll(ctx, 20*time.Millisecond, func() bool { return holds(n.Status()) }) {
		t.Fatalf("status = %+v, want %s", n.Status(), what)
	}
}

func hasVersionProblem(s admin.Status) bool {
	return slices.ContainsFunc(s.Problems, func(p admin.Finding) bool { return p.Code == admin.ProblemVersion })
}

func TestStartBesideARecordedOldReleaseFails(t *testing.T) {
	t.Run("without a level", func(t *testing.T) { wantStartRefusedBeside(t, "0.13.0") })
	t.Run("with a low level", func(t *testing.T) { wantStartRefusedBeside(t, "0.15.0") })
}

func wantStartRefusedBeside(t *testing.T, version string) {
	n, port := openBesideRecorded(t)
	at := playRecordedPeer(t, version, port)

	const want = `the peer "b" runs a release before ` + release.OldestVersion
	if err := CheckReleases(t.Context(), n.settings, []netip.AddrPort{at})["b"]; err == nil {
		t.Error("CheckReleases accepts b")
	}
	if err := expect(t, "the end", runUntilCleanup(t, n)); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Run = %v, want %q in it", err, want)
	}
}

func TestStartBesideTheRecordedPreviousReleaseSucceeds(t *testing.T) {
	n, port := openBesideRecorded(t)
	at := playRecordedPeer(t, release.OldestVersion, port)
	if refused := CheckReleases(t.Context(), n.settings, []netip.AddrPort{at}); len(refused) > 0 {
		t.Errorf("CheckReleases = %v, want no error", refused)
	}

	runUntilCleanup(t, n)
	awaitStatus(t, n, "a peer", func(s admin.Status) bool { return len(s.Peers) > 0 })
	if s := n.Status(); hasVersionProblem(s) {
		t.Errorf("problems = %+v, want none about the version", s.Problems)
	}
}

func TestRunningMasterReportsARecordedOldRelease(t *testing.T) {
	n, port := openBesideRecorded(t)
	runUntilCleanup(t, n)
	awaitStatus(t, n, "a master", func(s admin.Status) bool { return s.Master != nil })

	playRecordedPeer(t, "0.13.0", port)
	awaitStatus(t, n, "the problem version", hasVersionProblem)
	if s := n.Status(); s.Master == nil {
		t.Errorf("status = %+v, want a master", s)
	}
}
