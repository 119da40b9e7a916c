//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/interlok-ha/interlok-ha/ha"
)

// voter is one of three processes that commit by a quorum. Its writers run in the same process.
type voter struct {
	put   putFunc
	leads func() bool
}

// voterConfig describes a voter of package ha, or one of hashicorp/raft if Raft is set.
type voterConfig struct {
	Dir     string
	Index   int
	Set     []string // settings of package ha
	Sockets string   // folder for the sockets of package ha
	Raft    []string // addresses of all members
}

func (c *voterConfig) open() (*voter, error) {
	if c.Raft != nil {
		return c.openRaft()
	}
	if err := os.Setenv("XDG_RUNTIME_DIR", c.Sockets); err != nil {
		return nil, err
	}
	cluster, err := ha.Join(context.Background(), ha.Config{
		Name: fmt.Sprint("n", c.Index),
		Set:  append(c.Set, "failover.state.dir="+c.Dir+"/state"),
		Log:  slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})),
	})
	if err != nil {
		return nil, err
	}
	return &voter{put: cluster.Put, leads: cluster.Master}, nil
}

// openRaft opens hashicorp/raft at its best: it batches applies, caches the log's tail and makes no snapshots.
func (c *voterConfig) openRaft() (*voter, error) {
	self := c.Raft[c.Index]
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(self)
	conf.LogOutput = io.Discard // it logs an error for each member that has not started yet, or has ended
	conf.BatchApplyCh = true
	conf.SnapshotInterval = 24 * time.Hour
	// The timeouts are as long as our default lease, so that a busy machine causes no election.
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 5*time.Second, 5*time.Second, 5*time.Second
	store, err := wal.Open(c.Dir)
	if err != nil {
		return nil, err
	}
	logs, err := raft.NewLogCache(512, store)
	if err != nil {
		return nil, err
	}
	transport, err := raft.NewTCPTransport(self, nil, 3, 10*time.Second, io.Discard)
	if err != nil {
		return nil, err
	}
	var members raft.Configuration
	for _, addr := range c.Raft {
		member := raft.Server{ID: raft.ServerID(addr), Address: raft.ServerAddress(addr)}
		members.Servers = append(members.Servers, member)
	}
	snapshots := raft.NewDiscardSnapshotStore()
	if err := raft.BootstrapCluster(conf, logs, store, snapshots, transport, members); err != nil {
		return nil, err
	}
	r, err := raft.NewRaft(conf, raftMap{}, logs, store, snapshots, transport)
	if err != nil {
		return nil, err
	}
	put := func(_ context.Context, key string, value []byte) error {
		return r.Apply(append([]byte(key), value...), 0).Error()
	}
	return &voter{put: put, leads: func() bool { return r.State() == raft.Leader }}, nil
}

// raftMap is the state machine. A command is a key, followed by a value of valueSize bytes.
type raftMap map[string][]byte

func (m raftMap) Apply(l *raft.Log) any {
	at := len(l.Data) - valueSize
	m[string(l.Data[:at])] = l.Data[at:]
	return nil
}

func (raftMap) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (raftMap) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }
