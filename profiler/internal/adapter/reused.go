package adapter

import (
	"context"
	"hash/maphash"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// This file notices that a sender has used one id for two payloads. The second message stays a duplicate, and is only
// reported. It serves Kafka and Watermill, whose adapters cannot leave a single message unacknowledged.

// recentPayloads is how many of the latest ids a [Payloads] has at least. It has at most twice as many.
const recentPayloads = 10_000

var payloadSeed = maphash.MakeSeed()

// Payloads remembers the payloads of the latest messages that are done. Its zero value is empty, and its methods are
// safe for concurrent use.
type Payloads struct {
	// mu guards both maps, which lead from the hash of an id to that of its payload. When newer is full, it replaces
	// older.
	mu           sync.Mutex
	newer, older map[uint64]uint64
}

// sumOf hashes a payload that has several parts, such as the key and the value of a record.
func sumOf(payload [][]byte) (sum uint64) {
	for _, part := range payload {
		sum = 31*sum + maphash.Bytes(payloadSeed, part) // The factor makes the order of the parts count.
	}
	return sum
}

// Done remembers the payload of a message, and replaces that of an earlier attempt. Call it inside the delivery, so
// that no duplicate can be skipped before the call. If the handler could change the payload, call Done before it.
func (p *Payloads) Done(id string, payload ...[]byte) {
	key := maphash.String(payloadSeed, id)
	sum := sumOf(payload)

	p.mu.Lock()
	defer p.mu.Unlock()
	p.put(key, sum)
}

// differs reports whether the id is known with another payload. An unknown id is remembered with this one.
func (p *Payloads) differs(id string, payload ...[]byte) bool {
	key := maphash.String(payloadSeed, id)
	sum := sumOf(payload)

	p.mu.Lock()
	defer p.mu.Unlock()

	known, ok := p.newer[key]
	if !ok {
		known, ok = p.older[key]
	}
	if !ok {
		p.put(key, sum)
	}
	return ok && known != sum
}

// put adds an entry. The caller holds mu.
func (p *Payloads) put(key, sum uint64) {
	if len(p.newer) == recentPayloads {
		p.newer, p.older = p.older, p.newer
		clear(p.newer)
	}
	if p.newer == nil {
		p.newer = map[uint64]uint64{}
	}
	p.newer[key] = sum
}

// CheckSkipped examines a message that was skipped because its id is done. If done has that id with another payload,
// CheckSkipped reports it to the log and to the status.
func (w *Workflow) CheckSkipped(ctx context.Context, done *Payloads, id string, payload ...[]byte) {
	if !done.differs(id, payload...) {
		return
	}

	w.Log.Warn(w.adapter+": a message was skipped as a duplicate, although its payload differs from that of the "+
		"first one with its id; let the sender give each message its own id, or set Options.ID", "id", id)

	w.notify(ctx, &call.Mistake{Kind: call.ReusedID, Workflow: w.step.Name(), Message: id})
}
