package franz

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A partition is not fetched while this much of it waits. That limits the memory behind a record that keeps failing.
const (
	maxWaitingRecords = 1000
	maxWaitingBytes   = 1 << 20
)

type partitionName struct {
	topic  string
	number int32
}

func (n partitionName) set() map[string][]int32 { return map[string][]int32{n.topic: {n.number}} }

// partition passes the records of one partition to its goroutine, from the first record until it is released.
type partition struct {
	arrived chan struct{} // signals that waiting has grown
	stop    context.CancelFunc
	worker  sync.WaitGroup

	// consumer.mu guards these fields.
	waiting     []*kgo.Record
	bytes       int // the size of the keys and values in waiting
	paused      bool
	uncommitted *kgo.Record // the last record that has ended or precedes the first; nil if its offset is committed
}

// add queues the records of a fetch.
func (c *consumer) add(ctx context.Context, name partitionName, records []*kgo.Record) {
	if len(records) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.partitions[name]
	if p == nil {
		before := *records[0]
		before.Offset--
		p = &partition{arrived: make(chan struct{}, 1), uncommitted: &before}
		c.partitions[name] = p
		ctx, p.stop = context.WithCancel(ctx)
		p.worker.Go(func() { c.work(ctx, name, p) })
	}
	p.waiting = append(p.waiting, records...)
	for _, r := range records {
		p.bytes += len(r.Key) + len(r.Value)
	}
	if len(p.waiting) >= maxWaitingRecords || p.bytes >= maxWaitingBytes {
		p.paused = true
		c.client.PauseFetchPartitions(name.set())
	}
	select {
	case p.arrived <- struct{}{}:
	default:
	}
}

// work delivers the records of a partition in their order, until ctx ends. It first commits where it begins. The group
// may have no offset yet, and a next master that is set to begin at the end would then skip a half-done record.
func (c *consumer) work(ctx context.Context, name partitionName, p *partition) {
	begin, cancel := context.WithTimeout(ctx, commitTimeout) // otherwise the partitions would time out one by one
	c.commit(begin)
	cancel()
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.arrived:
		}
		for _, r := range c.take(name, p) {
			if !c.deliver(ctx, r) {
				return
			}
			c.mu.Lock()
			p.uncommitted = r
			c.mu.Unlock()
		}
	}
}

// take removes the waiting records of a partition, which is then fetched again.
func (c *consumer) take(name partitionName, p *partition) []*kgo.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.paused {
		c.client.ResumeFetchPartitions(name.set())
	}
	records := p.waiting
	p.waiting, p.bytes, p.paused = nil, 0, false
	return records
}

// release waits for the records in progress of the selected partitions, and discards those that wait. It must not
// overlap with add.
func (c *consumer) release(ctx context.Context, selected func(partitionName) bool, commit bool) {
	stopped := map[partitionName]*partition{}
	c.mu.Lock()
	for name, p := range c.partitions {
		if selected(name) {
			p.stop()
			stopped[name] = p
		}
	}
	c.mu.Unlock()
	for name, p := range stopped {
		p.worker.Wait()
		c.take(name, p)
	}
	if commit && len(stopped) > 0 {
		c.commit(ctx)
	}
	c.committing.Lock()
	defer c.committing.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range stopped {
		delete(c.partitions, name)
	}
}
