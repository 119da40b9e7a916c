//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const (
	voters     = 3
	commitKeys = 100_000
)

// contestant is a cluster of three processes.
type contestant struct {
	name string
	pids []int // the processes whose processor time counts
	// write has the writers put for a time. The cluster may still be electing at the first call.
	write func(writers int, during time.Duration) answer
}

// diskDir returns a new directory, and fails the test if a sync would cost nothing there.
func diskDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "ilha") // the paths of t.TempDir are too long for sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err == nil && fs.Type == unix.TMPFS_MAGIC {
		t.Fatalf("%s is in memory; set TMPDIR to a directory on a disk", dir)
	}
	return dir
}

// startOurs starts three programs of package ha, and waits until they commit on disk.
func startOurs(t *testing.T) *contestant {
	const name = "interlok-ha"
	cluster := fmt.Sprint("bench-", system.FreePort(t))
	set := []string{
		"failover.cluster=" + cluster,
		"failover.quorum=2",
		"failover.interface=lo",
		fmt.Sprint("failover.port=", system.FreePort(t)),
		fmt.Sprint("failover.cache.port=", system.FreePort(t)),
		"failover.cache.commit=disk",
	}
	sockets := diskDir(t)
	c := startVoters(t, name, voterConfig{Set: set, Sockets: sockets})
	lab.Wait(t, "a master of "+name+" with two slaves in sync", time.Minute, func() bool {
		paths, _ := filepath.Glob(filepath.Join(sockets, "interlok-ha", cluster, "*.sock"))
		return slices.ContainsFunc(paths, func(path string) bool {
			s, err := adminclient.New(path).Status(t.Context())
			return err == nil && len(s.Cache.InSync) == voters-1 && s.Cache.Commit == "disk"
		})
	})
	return c
}

func startRaft(t *testing.T) *contestant {
	var addrs []string
	for range voters {
		addrs = append(addrs, system.FreeAddr(t))
	}
	return startVoters(t, "raft-wal", voterConfig{Raft: addrs})
}

func startVoters(t *testing.T, name string, v voterConfig) *contestant {
	c := &contestant{name: name}
	var all []*instance
	for v.Index = range voters {
		v.Dir = diskDir(t)
		i := spawn(t, config{Name: fmt.Sprint(name, "-", v.Index), Voter: &v})
		all = append(all, i)
		c.pids = append(c.pids, i.cmd.Process.Pid)
	}
	turns := 0 // each has its own profiles, which pprof can merge
	c.write = func(writers int, during time.Duration) (a answer) {
		pair := &cluster{t: t}
		lab.Wait(t, "a master of "+name, time.Minute, func() bool {
			for n, i := range all {
				if i.call(request{Op: "leads"}).Leads {
					pair.master, pair.slaves = i, []*instance{all[(n+1)%voters]}
				}
			}
			return pair.master != nil
		})
		turns++
		pair.profiled(fmt.Sprintf("commit-%s-%d-turn%d", name, writers, turns), func() {
			a = pair.master.call(request{Op: "commit", Keys: commitKeys, Putters: writers, For: during})
		})
		return a
	}
	return c
}

// startEtcd starts three servers. The writers are clients in this process, and are connected to the leader.
func startEtcd(t *testing.T) *contestant {
	c := &contestant{name: "etcd", pids: []int{os.Getpid()}}
	var peers, members []string
	for i := range voters {
		peers = append(peers, "http://"+system.FreeAddr(t))
		members = append(members, fmt.Sprintf("n%d=%s", i, peers[i]))
	}
	var clients []*clientv3.Client
	for i, peer := range peers {
		url := "http://" + system.FreeAddr(t)
		cmd := child(exec.Command("etcd", fmt.Sprint("--name=n", i), "--data-dir="+diskDir(t),
			"--listen-client-urls="+url, "--advertise-client-urls="+url,
			"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer,
			"--initial-cluster="+strings.Join(members, ","), "--heartbeat-interval=500", "--election-timeout=5000"))
		if err := cmd.Start(); err != nil {
			t.Fatalf("start etcd (Debian: apt-get install etcd-server): %v", err)
		}
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{url}, Logger: zap.NewNop()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		clients = append(clients, client)
		c.pids = append(c.pids, cmd.Process.Pid)
	}
	c.write = func(writers int, during time.Duration) answer {
		leader := etcdLeader(t, clients)
		put := func(ctx context.Context, key string, value []byte) error {
			_, err := leader.Put(ctx, key, string(value))
			return err
		}
		a, err := synchronous(t.Context(), put, commitKeys, writers, during)
		if err != nil {
			t.Fatal("etcd:", err)
		}
		return a
	}
	return c
}

func etcdLeader(t *testing.T, clients []*clientv3.Client) (leader *clientv3.Client) {
	lab.Wait(t, "a leader of etcd", time.Minute, func() bool {
		for _, client := range clients {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if s, err := client.Status(ctx, client.Endpoints()[0]); err == nil && s.Leader == s.Header.MemberId {
				leader = client
			}
			cancel()
		}
		return leader != nil
	})
	return leader
}
