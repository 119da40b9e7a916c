package messages

import (
	"context"
	"encoding/json"
	"hash/fnv"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// A slave's copy has the start of an attempt, but does not show whether its program still works on it. So a slave asks
// the master before it lists or shows messages.

const (
	// askTimeout limits how long a request for messages waits for the peers, because one of them may be dead.
	askTimeout = 500 * time.Millisecond
	// catchUpInterval is how often a slave checks whether its copy has reached the master's position.
	catchUpInterval = 2 * time.Millisecond
)

// runningMessages says which messages the master was processing at one position of its log.
type runningMessages struct {
	Epoch uint64 `json:"epoch"`
	N     uint64 `json:"n"`
	// Keys has the result of hashOfKey for each message, in ascending order.
	Keys []uint64 `json:"keys"`
}

func hashOfKey(key string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(key))
	return h.Sum64()
}

// AnswerRunning returns the answer to Config.AskMaster, or nil if this instance does not work as master.
func (a *API) AnswerRunning() []byte {
	if !a.cfg.Leads() {
		return nil
	}

	keys := a.cfg.Ledger.KeysInProgress()
	at := a.cfg.Cache.Pos()
	running := runningMessages{Epoch: at.Epoch, N: at.N}
	for _, key := range keys {
		running.Keys = append(running.Keys, hashOfKey(key))
	}
	slices.Sort(running.Keys)

	answer, _ := json.Marshal(running) // Numbers can always be encoded.
	return answer
}

// askMaster updates a slave's knowledge of the messages in progress.
func (a *API) askMaster(ctx context.Context) {
	if a.cfg.Leads() {
		return
	}

	limited, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	running := a.fetchRunning(limited)
	if ctx.Err() == nil { // A request that was cancelled must not deprive the others of their answer.
		a.running.Store(running)
	}
}

// fetchRunning returns the master's answer, or nil. It waits until the copy has caught up with that answer, because an
// attempt that has just ended would otherwise look interrupted.
func (a *API) fetchRunning(ctx context.Context) *runningMessages {
	var running runningMessages
	answer, err := a.cfg.AskMaster(ctx)
	if err != nil || json.Unmarshal(answer, &running) != nil {
		return nil
	}

	for {
		if at := a.cfg.Cache.Pos(); at.Epoch == running.Epoch && at.N >= running.N {
			return &running
		}
		if !timing.Sleep(ctx, catchUpInterval) {
			return nil
		}
	}
}

// confirmedRunning returns the last answer of the present master, or nil.
func (a *API) confirmedRunning() *runningMessages {
	if running := a.running.Load(); running != nil && running.Epoch == a.cfg.Cache.Pos().Epoch {
		return running
	}
	return nil
}

// runsOnMaster reports to a slave whether the master is processing a message in flight. isOpen says that the copy lacks
// the end of the last attempt. Unless the master has confirmed the result, true means only that the attempt may go on.
func (a *API) runsOnMaster(m *kinds.Entry, isOpen bool) (runs, isConfirmed bool) {
	running := a.confirmedRunning()
	if running == nil || m.Cached.N > running.N { // A write after the master's answer is the later news.
		return isOpen && m.Epoch >= a.cfg.Cache.Pos().Epoch, running != nil
	}

	_, runs = slices.BinarySearch(running.Keys, hashOfKey(m.ID))
	return runs, true
}
