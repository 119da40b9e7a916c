package commit

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/rpc"
	"sync"
	"sync/atomic"
	"time"
)

const clientsPerMachine = 4

var registers = []string{"x", "y", "z"}

// load is the clients of a cluster, and what they were told.
type load struct {
	serial atomic.Int64 // makes each value and key unique
	clock  atomic.Int64 // orders calls and returns

	// maxPause limits a client's random pause between two requests. Zero stands for 40 ms.
	maxPause time.Duration

	mu       sync.Mutex // guards the fields below
	history  []operation
	holdings Holdings // all that was acknowledged since the first round
	answered int      // number of operations with a certain result
}

// start starts clients at every machine, because an old and a new master have to be used at the same time.
func (l *load) start(ctx context.Context, machines []*machine) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var clients sync.WaitGroup
	for _, m := range machines {
		for range clientsPerMachine {
			clients.Go(func() {
				for ctx.Err() == nil {
					l.session(ctx, m)
					time.Sleep(lease / 16)
				}
			})
		}
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

// session sends requests while the instance is master. It returns when the connection fails or ctx ends.
func (l *load) session(ctx context.Context, m *machine) {
	client, err := rpc.Dial("unix", m.clients)
	if err != nil {
		return
	}
	defer client.Close()
	call := func(method string, args, reply any) error { return client.Call("Service."+method, args, reply) }
	seen := map[string]string{}
	for master := false; ctx.Err() == nil; {
		if !master {
			if call("Await", lease/4, &master) != nil {
				return
			}
			continue
		}
		q := l.next(seen)
		r, err := l.do(m, call, q)
		if err != nil {
			return
		}
		if r.Outcome == done && q.Op == "get" {
			seen[q.Key] = r.Value
		}
		master = r.Outcome != refused
		time.Sleep(rand.N(cmp.Or(l.maxPause, 40*time.Millisecond)))
	}
}

// next draws a request. A swap expects the value that the client has read last.
func (l *load) next(seen map[string]string) Request {
	unique := fmt.Sprint("v", l.serial.Add(1))
	key := registers[rand.IntN(len(registers))]
	switch rand.IntN(10) {
	case 0:
		return Request{Op: "fence", Key: unique}
	case 1, 2:
		return Request{Op: "put", Key: unique, Value: unique}
	case 3:
		return Request{Op: "put", Key: key, Value: unique}
	case 4, 5:
		return Request{Op: "swap", Key: key, Old: seen[key], Value: unique}
	}
	return Request{Op: "get", Key: key}
}

// do sends a request by the function call, and records the result.
func (l *load) do(m *machine, call func(method string, args, reply any) error, q Request) (Reply, error) {
	op := operation{Request: q, instance: m.name, began: time.Now(), call: l.clock.Add(1)}
	err := call("Do", q, &op.reply)
	op.end = l.clock.Add(1)
	if err != nil {
		op.reply = Reply{Outcome: unknown}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if op.reply.Outcome == done || op.reply.Outcome == changed {
		l.answered++
	}
	switch {
	case q.Op == "fence":
		if op.reply.Outcome == done {
			l.holdings.Messages = append(l.holdings.Messages, q.Key)
		}
	case q.Key == q.Value:
		if op.reply.Outcome == done {
			l.holdings.Keys = append(l.holdings.Keys, q.Key)
		}
	default:
		l.history = append(l.history, op)
	}
	return op.reply, err
}

// audit has the master commit a write, read all registers and look up the holdings. It returns false if the master
// did not do all of that. No client may run meanwhile.
func (l *load) audit(m *machine) (values map[string]string, missing Holdings, ok bool) {
	unique := fmt.Sprint("v", l.serial.Add(1))
	if r, _ := l.do(m, m.call, Request{Op: "put", Key: unique, Value: unique}); r.Outcome != done {
		return nil, missing, false
	}
	values = map[string]string{}
	for _, key := range registers {
		r, _ := l.do(m, m.call, Request{Op: "get", Key: key})
		if r.Outcome != done {
			return nil, missing, false
		}
		values[key] = r.Value
	}
	err := m.call("Missing", l.holdings, &missing)
	return values, missing, err == nil
}
