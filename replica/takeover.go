package replica

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// fetchMissingRecords fetches missing cache records from the peers before this instance becomes master. It works in the
// background, and sends BarrierDone to the election's state machine when it has finished.
func (r *Replica) fetchMissingRecords(e election.Event) {
	go func() {
		was := r.cache.Pos()
		taken := r.cache.Copy().Taken
		pos := r.pullLog(e)

		// The election needs to know whether any data has arrived, even if that is only a part of a snapshot.
		brought := r.cache.Pos() != was || r.cache.Copy().Taken > taken
		r.tell(election.BarrierDone{Epoch: e.Epoch, Log: heartbeat.LogPos(pos), Brought: brought})
	}()
}

// pullLog copies the records that the peers have and this new master lacks, and returns the position of its copy. After
// a handover, the successor may already have the old master's whole log. It then contacts no peer, which saves one TLS
// handshake for each peer.
func (r *Replica) pullLog(e election.Event) cache.Pos {
	epoch, addrs := r.cfg.Sources(e)

	// In a handover, e.To is the position at which the old master's log ends. Check whether the local copy has reached
	// that position, but first close the old master's replication stream, which could still change or damage the copy.
	// A call of r.cache.Barrier with no peers closes the stream, and copies nothing.
	if sealed := cache.Pos(e.To); sealed != (cache.Pos{}) {
		pos, err := r.cache.Barrier(context.Background(), epoch, nil)
		if err != nil {
			return pos
		}
		if pos == sealed {
			r.cacheCfg.Log.Debug().Msg("This successor has the whole sealed log, and requests no records from peers")
			return pos
		}
	}

	// Barrier fails only if another instance became master, or this one stops.
	pos, _ := r.cache.Barrier(context.Background(), epoch, addrs)
	return pos
}

// sealLog makes the cache read-only for a handover. In the background it waits until the successor, e.Peer, has all
// records, for up to a second, and then reports the result to the election. If the master leaves without a successor,
// e.Peer is zero, and the cache may also record that its log ends here; see [cache.Internal.Conclude].
func (r *Replica) sealLog(e election.Event) {
	seal := r.cache.Seal
	if e.Peer.IsZero() {
		seal = r.cache.Conclude
	}
	pos := seal()

	go func() {
		var err error
		if e.Peer.IsZero() { // no successor was chosen, so wait until all slaves that are in sync have the last records
			ctx, cancel := context.WithTimeout(context.Background(), r.cache.Status().SocketTimeout)
			defer cancel()
			_ = r.cache.Flush(ctx)
		} else {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			err = r.cache.Acked(ctx, cache.InstanceID(e.Peer), pos.N)
		}
		r.tell(election.Sealed{Log: heartbeat.LogPos(pos), Acked: err == nil, Epoch: e.Epoch})
	}()
}
