package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// delivery is one call of a handler. Gates let only one of its goroutines act at a time.
type delivery struct {
	*service
	story, id string
	// round distinguishes the deliveries of a message, so that their receivers behave differently.
	round string
	// leave ends the context of the source.
	leave func()
}

func (d delivery) print(format string, args ...any) {
	fmt.Fprintf(d.out, "%s\t%s: %s\n", d.story, d.id, fmt.Sprintf(format, args...))
}

func (d delivery) dice(subject ...any) dice { return diceFor(d.seed, d.id, d.round, subject) }

func (d delivery) script() []statement { return drawScript(diceFor(d.seed, d.id), "", 0) }

// handle is the handler of the message.
func (d delivery) handle(ctx context.Context) error { return d.handleWith(ctx, d.script()) }

func (d delivery) handleWith(ctx context.Context, script []statement) error {
	d.print("the handler begins with the id %s", profiler.ID(ctx))
	err := d.run(ctx, script)
	d.print("the handler returns %s", describe(err))
	return err
}

func (d delivery) run(ctx context.Context, script []statement) (joined error) {
	for _, s := range script {
		if s.sometimes && d.dice("skip", s.name).oneIn(2) {
			continue
		}
		err := d.execute(ctx, s)
		if err != nil && s.onError == "retry" {
			again := d
			again.round += " again"
			err = again.execute(ctx, s)
		}
		switch {
		case err == nil, s.onError == "ignore":
		case s.onError == "join":
			joined = errors.Join(joined, err)
		case s.onError == "give-up":
			return profiler.Permanent(err)
		default:
			return errors.Join(joined, err)
		}
	}
	return joined
}

func derive(ctx context.Context, how string) (context.Context, context.CancelFunc) {
	switch how {
	case "cancelled":
		ctx, cancel := context.WithCancel(ctx)
		cancel()
		return ctx, cancel
	case "expired":
		return context.WithTimeout(ctx, -time.Second)
	case "timeout":
		return context.WithTimeout(ctx, time.Hour)
	case "detached":
		ctx = context.WithoutCancel(ctx)
	}
	return ctx, func() {}
}

func (d delivery) execute(ctx context.Context, s statement) (err error) {
	ctx, cancel := derive(ctx, s.context)
	defer cancel()
	switch s.verb {
	case "effect", "nest":
		err = d.effect(ctx, s.name, func(ctx context.Context) error { return d.run(ctx, s.body) })
	case "parallel", "errgroup":
		err = d.inParallel(ctx, s)
	case "check":
		err = d.receive(ctx, "check "+s.name, "none")
	case "undo":
		err = d.undo(ctx, s.name)
	case "saga":
		if err = d.run(ctx, s.body); profiler.IsPermanent(err) {
			cancel() // A cancel that is deferred after the undo runs before it.
			_ = d.undo(ctx, s.name)
		}
	case "deliver":
		d.id += "/" + s.name
		err = d.letters.Deliver(ctx, d.id, func(ctx context.Context) error { return d.handleWith(ctx, s.body) })
		d.print("Deliver returns %s", describe(err))
	case "duplicate":
		err := d.stepOf(d.id).Deliver(ctx, profiler.ID(ctx), func(context.Context) error { return errDown })
		d.print("a second Deliver meanwhile returns %s", describe(err))
	}
	return err
}

// effect calls first and then the receiver, both inside an effect.
func (d delivery) effect(ctx context.Context, name string, first func(context.Context) error) error {
	result, err := d.runEffect(ctx, name, func(ctx context.Context, key string) error {
		err := first(ctx)
		if err != nil {
			return err
		}
		return d.receive(ctx, "effect "+name, key)
	})
	d.print("effect %s returns %s and %s", name, result, describe(err))
	return err
}

func (d delivery) undo(ctx context.Context, name string) error {
	d.print("undo %s is called, and its context has %s", name, describe(ctx.Err()))
	err := undo(ctx, "undo-"+name, name[1:], func(ctx context.Context, key string) error {
		return d.receive(ctx, "undo "+name, key)
	})
	d.print("undo %s returns %s", name, describe(err))
	return err
}

// receive stands for a call of another system.
func (d delivery) receive(ctx context.Context, caller, key string) error {
	event := "success"
	if luck := d.dice(caller); luck.oneIn(4) {
		event = luck.pick(d.mishaps)
	}
	d.print("%s reaches its receiver with the key %s, and meets %s", caller, key, event)
	switch event {
	case "failure":
		return errDown
	case "refusal":
		return profiler.Permanent(errDeclined)
	case "panic":
		panic(errDown)
	case "unnoticed-takeover":
		d.takeover()
		return nil
	case "takeover":
		d.takeover()
	case "hang-up":
		d.leave()
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// inParallel begins all effects of the statement, and then lets them end in a drawn order. As an errgroup, it cancels
// them at the first error, and returns only that one.
func (d delivery) inParallel(ctx context.Context, s statement) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var failures []error
	note := func(err error) {
		if failures = append(failures, err); err != nil && s.verb == "errgroup" {
			cancel(err)
		}
	}
	var gates []chan struct{}
	waiting, ended := make(chan chan struct{}), make(chan error)
	awaitTurn := func(context.Context) error {
		gate := make(chan struct{})
		waiting <- gate
		<-gate
		return nil
	}
	for _, branch := range s.body {
		go func() { ended <- d.survive(func() error { return d.effect(ctx, branch.name, awaitTurn) }) }()
		select {
		case gate := <-waiting:
			gates = append(gates, gate)
		case err := <-ended:
			note(err)
		}
	}
	for _, i := range d.dice("order", s.name).Perm(len(gates)) {
		close(gates[i])
		note(<-ended)
	}
	if s.verb == "errgroup" {
		return cmp.Or(failures...)
	}
	return errors.Join(failures...)
}

// survive turns a receiver's panic into an error.
func (d delivery) survive(call func() error) (err error) {
	defer func() {
		switch cause := recover(); cause {
		case nil:
		case errDown:
			d.print("the panic reaches the caller")
			err = errDown
		default:
			panic(cause)
		}
	}()
	return call()
}
