package cachetest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// operation is one put of a client.
type operation struct {
	in       *Instance
	cache    string
	key      string
	wrote    *term // the term in which it was written; nil: the lab has not seen its record
	n        uint64
	acked    bool // it was synchronous and returned nil
	at       time.Duration
	holders  []holder // the slaves that were in sync when it returned
	alone    bool     // no slave was in sync, and an event said so
	returned bool     // it returned nil before the process was killed
	again    []point  // where other masters wrote the entry again, after it had diverged
}

// holder is a slave that was in sync when a put returned, and its position then.
type holder struct {
	in *Instance
	at cache.Pos
}

// wrote notes which record an operation has written. The caller holds the lab's mutex.
func (l *Lab) wrote(i *Instance, r *term, ch *cache.Change) {
	op := l.ops[string(ch.Value)]
	switch {
	case op == nil || op.key != ch.Key || op.cache != ch.Cache:
		l.failLocked("%s wrote %q = %s, which nobody put", i.Name, ch.Key, brief(ch.Value))
	case op.wrote != nil && ch.InFlight && !slices.ContainsFunc(op.again, func(p point) bool { return p.r == r }):
		op.again = append(op.again, point{r, ch.N})
		l.Count["diverged, and in flight again"]++
	case op.wrote != nil && op.wrote != r && !ch.InFlight && ch.Cache == cache.DefaultName:
		op.again = append(op.again, point{r, ch.N})
		l.Count["done orders merged"]++
	case op.wrote != nil && op.wrote != r && !ch.InFlight:
		origins := append([]point{{op.wrote, op.n}}, op.again...)
		l.applied = append(l.applied, appliedWrite{op, point{r, ch.N}, origins, *ch})
		op.again = append(op.again, point{r, ch.N})
	case op.wrote != nil:
		l.failLocked("%s wrote %q = %s twice: %v:%d and %v:%d", i.Name, ch.Key, brief(ch.Value), op.wrote, op.n, r, ch.N)
	default:
		op.wrote, op.n = r, ch.N
	}
}

// Put writes a new value, padded to size bytes, and returns it.
func (i *Instance) Put(ctx context.Context, name, key string, size int, inFlight bool) (string, error) {
	return i.put(ctx, name, key, "", size, inFlight)
}

// put is Put for a value that begins with prefix.
func (i *Instance) put(ctx context.Context, name, key, prefix string, size int, inFlight bool) (string, error) {
	l := i.lab
	named, err := i.Cache.Named(name)
	if err != nil {
		l.Fail("%v", err)
		return "", err
	}
	l.mu.Lock()
	l.lastOp++
	value := fmt.Sprintf("%s%s#%d", prefix, i.Name, l.lastOp)
	if size > len(value)+1 {
		value += " " + string(slices.Repeat([]byte{'.'}, size-len(value)-1))
	}
	op := &operation{in: i, cache: name, key: key, alone: i.alone}
	l.ops[value] = op
	l.mu.Unlock()
	before := i.inSync()
	put := named.Put
	if inFlight {
		put = named.PutInFlight
	}
	err = put(ctx, key, []byte(value))
	l.outcome(ctx, i, err)
	if err == nil && !i.gone() {
		i.acknowledged(op, named.Spec().Synchronous, before)
	}
	return value, err
}

// gone reports whether the process was killed. The results of its calls then reach no client.
func (i *Instance) gone() bool {
	i.lab.mu.Lock()
	defer i.lab.mu.Unlock()
	return i.dead
}

// outcome checks that an error is one that a caller may expect.
func (l *Lab) outcome(ctx context.Context, i *Instance, err error) {
	switch {
	case err == nil, errors.Is(err, cache.ErrNotMaster), i.gone():
	case ctx.Err() != nil && errors.Is(err, ctx.Err()):
	default:
		l.Fail("operation on %s: %v", i.Name, err)
	}
}

// inSync returns the slaves that are in sync with this instance now.
func (i *Instance) inSync() (list []*Instance) {
	for _, f := range i.Cache.Status().Followers {
		if p := i.lab.byID(f.Instance); p != nil && f.InStep {
			list = append(list, p)
		}
	}
	return list
}

// acknowledged notes which slaves must have the entry: those that were in sync both before the put began and
// when it returned. A slave that joined them in between may have done so after the put had ended its wait.
func (i *Instance) acknowledged(op *operation, sync bool, before []*Instance) {
	l := i.lab
	var holders []holder
	for _, p := range i.inSync() {
		if slices.Contains(before, p) {
			holders = append(holders, holder{p, p.Cache.Pos()})
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	op.returned = true
	if sync {
		op.acked, op.at, op.holders, op.alone = true, l.now(), holders, op.alone || i.alone
	}
}

// Remove removes an entry.
func (i *Instance) Remove(ctx context.Context, name, key string) error {
	named, err := i.Cache.Named(name)
	if err != nil {
		return err
	}

	before := i.Cache.Status()
	err = named.Remove(ctx, key)
	i.lab.outcome(ctx, i, err)
	i.noteRemoval(name, key, &before, err == nil)
	return err
}

// Heard returns the error that a client receives if an operation on this instance returned err. If the
// process was killed meanwhile, that is the error of a closed connection.
func (i *Instance) Heard(err error) error {
	if i.gone() {
		return errors.Join(net.ErrClosed, err)
	}
	return err
}
