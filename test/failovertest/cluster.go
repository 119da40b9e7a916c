// Package failovertest runs managers of package failover on a network and disks in memory. Use it in a bubble of
// testing/synctest, with the machine of the election or that of protocol 3.3.
package failovertest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Instance is one manager with all that it needs.
type Instance struct {
	Manager *failover.Manager
	Self    heartbeat.InstanceID
	End     *end
	Job     *job
	Disk    *Disk
	Cancel  context.CancelFunc
	kill    chan struct{}
	done    chan error
	mu      sync.Mutex
	events  []election.EventType
}

// Saw returns how often the instance has had an event.
func (x *Instance) Saw(e election.EventType) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	n := 0
	for _, got := range x.events {
		if got == e {
			n++
		}
	}
	return n
}

// Cluster starts instances on one wire.
type Cluster struct {
	t     *testing.T
	Wire  *wire
	World *world
	start time.Time
	boots byte
	// Edit changes the configuration of each instance before it starts. It may be nil.
	Edit func(*failover.Config)
}

// NewCluster returns a cluster without instances. The seed decides which packets are lost.
func NewCluster(t *testing.T, seed uint64) *Cluster {
	return &Cluster{t: t, Wire: newWire(t, seed), World: &world{working: map[*job]bool{}}, start: time.Now()}
}

// Run starts the instance with the number i, and the state that d has stored.
func (c *Cluster) Run(i int, d *Disk) *Instance {
	c.t.Helper()
	c.boots++
	x := &Instance{End: c.Wire.join(i), Disk: d, kill: make(chan struct{}), done: make(chan error, 1)}
	x.Job = &job{t: c.t, world: c.World, takes: 30 * time.Millisecond}
	name := fmt.Sprint("n", i)
	cfg := failover.Config{
		Election: election.Config{
			Self: heartbeat.InstanceID{c.boots, byte(i)}, Node: heartbeat.NewNodeID("test", name), Name: name,
			Delay: time.Second, Retries: 5, Candidate: true, Votes: 1, Signed: true, Seed: uint64(c.boots),
		},
		Saved: d.Load(), Saver: d, Sender: x.End, Packets: x.End.in, Work: x.Job,
		Now: func() time.Duration { return time.Since(c.start) + time.Hour },
		Observe: func(e election.Event) {
			x.mu.Lock()
			defer x.mu.Unlock()
			x.events = append(x.events, e.Type)
		},
	}
	if c.Edit != nil {
		c.Edit(&cfg)
	}
	x.Self = cfg.Election.Self
	m, err := failover.New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	x.Manager = m
	x.Job.m = m
	ctx, cancel := context.WithCancel(c.t.Context())
	x.Cancel = cancel
	go func() {
		err := m.Run(ctx, x.kill)
		c.Wire.leave(x.End)
		x.done <- err
	}()
	return x
}

// Crash ends an instance and its work at once.
func (x *Instance) Crash() {
	close(x.kill)
	<-x.done
	x.Job.end()
}

// Stop ends an instance gracefully, and waits for that.
func (x *Instance) Stop() {
	x.Cancel()
	if err := <-x.done; err != nil {
		x.Job.t.Error(err)
	}
}

// Working reports whether the job of the instance works.
func (x *Instance) Working() bool {
	x.Job.Mu.Lock()
	defer x.Job.Mu.Unlock()
	return x.Job.working
}

// MasterOf returns the first instance that works, or nil.
func MasterOf(xs ...*Instance) *Instance {
	for _, x := range xs {
		if x.Working() {
			return x
		}
	}
	return nil
}

// Disk keeps the state of an instance across its runs.
type Disk struct {
	mu    sync.Mutex
	state election.State
	// Err is the result of each save, and Slow is its duration.
	Err  error
	Slow time.Duration
}

// Save stores the state, unless Err is set.
func (d *Disk) Save(s election.State) error {
	time.Sleep(d.Slow)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.Err != nil {
		return d.Err
	}
	d.state = s
	return nil
}

// Load returns the state that was stored last.
func (d *Disk) Load() election.State {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state
}
