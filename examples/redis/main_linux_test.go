package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// The cluster has room for fewer runs than there are orders, so Start fails for the rest.
const room, placed = 3, 5

var limit = fmt.Sprint("failover.cache.max.in.flight=", room)

func TestMain(m *testing.M) { os.Exit(lab.Main(m, system.Wanted())) }

func TestGo(t *testing.T) {
	db = startRedis(t)
	cfg := ha.Config{Lease: 2 * time.Second, Workflows: []flow.Definition{orders}, Work: consume, Set: []string{limit}}
	c := hatest.New(t, 3, cfg, nil)
	loseNoOrder(t, db, func() { c.Master().Crash() })
}

func TestPython(t *testing.T) {
	db := startRedis(t)
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	c := lab.New(t, "failover.delay=400", "failover.retries=5", "failover.quorum=2", limit)
	env := []string{
		"REDIS_URL=unix://" + db.Options().Addr,
		"PYTHONPATH=" + here + "/../../clients/python/src",
		"PYTHONDONTWRITEBYTECODE=1",
	}
	for _, name := range []string{"a", "b", "c"} {
		c.Run(lab.Run{Name: name, Command: []string{"python3", here + "/orders.py"}, Env: env})
	}
	loseNoOrder(t, db, func() { c.Settled(time.Minute).KillHard() })
}

// loseNoOrder ends the master while some orders are charged and not shipped, and the others are read and not started.
func loseNoOrder(t *testing.T, db *redis.Client, endMaster func()) {
	ctx := t.Context()
	await := func(charges, parcels, pending int) {
		t.Helper()
		const format = "%d charges, %d parcels and %d entries that are not acknowledged"
		want, last := fmt.Sprintf(format, charges, parcels, pending), ""
		lab.Wait(t, want, 2*time.Minute, func() bool {
			var pending int64
			if p, err := db.XPending(ctx, "orders", "shop").Result(); err == nil {
				pending = p.Count
			}
			got := fmt.Sprintf(format, db.HLen(ctx, "charges").Val(), db.HLen(ctx, "parcels").Val(), pending)
			if got != last {
				t.Log(got)
			}
			last = got
			return got == want
		})
	}
	_, err := db.TxPipelined(ctx, func(p redis.Pipeliner) error { // one read returns all orders
		p.Set(ctx, "parcels", "no hash, so that shipping fails", 0)
		p.XAdd(ctx, &redis.XAddArgs{Stream: "orders", Values: []string{"cents", "\xff"}})
		item := strings.Repeat("x", 300<<10) // too large for the input of a run
		for range placed {
			p.XAdd(ctx, &redis.XAddArgs{Stream: "orders", Values: []string{"item", item, "cents", "1200"}})
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	await(room, 0, placed-room)
	endMaster()
	if err := db.Del(ctx, "parcels").Err(); err != nil {
		t.Fatal(err)
	}
	await(placed, placed, 0)
	if n := db.SCard(ctx, "rejected").Val(); n != 1 {
		t.Errorf("%d entries were rejected, want 1", n)
	}
}

func startRedis(t *testing.T) *redis.Client {
	system.Test(t)
	t.Parallel()
	socket := filepath.Join(system.SocketDir(t), "redis")
	server := exec.Command("redis-server", "--port", "0", "--unixsocket", socket, "--save", "")
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := server.Start(); err != nil {
		t.Fatal("start Redis (Debian: apt-get install redis-server):", err)
	}
	t.Cleanup(func() { _, _ = server.Process.Kill(), server.Wait() })
	client := redis.NewClient(&redis.Options{Network: "unix", Addr: socket})
	t.Cleanup(func() { _ = client.Close() })
	lab.Wait(t, "Redis", time.Minute, func() bool { return client.Ping(t.Context()).Err() == nil })
	return client
}
