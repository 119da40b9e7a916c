package profiler

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// needsInstance is the remedy for a program that no instance has started.
const needsInstance = "failover needs an instance; start this program with: interlok-ha run -- PROGRAM, " +
	"or while you develop it: interlok-ha dev -- PROGRAM " +
	"(in a program with package node or ha, use the methods of Master instead)"

// failover is the plugin of that name in a command of `interlok-ha run`. It receives no events. It only names the
// instance whose ledger the hooks call.
type failover struct {
	instance remoteInstance
	standby  *standby
	log      func(string)
	warned   atomic.Bool
	attached atomic.Bool // whether New has found the plugin in Config.Plugins
}

// openFailover fails if the instance does not work with this program. If the instance does not answer, the hooks fail
// instead.
func openFailover(cfg PluginConfig) (Plugin, error) {
	instance := instanceOfCommand()
	if err := stream.Greet(context.Background(), instance.socket); errors.As(err, new(stream.VersionError)) {
		return nil, err
	}
	return newFailover(instance, cfg), nil
}

func newFailover(instance remoteInstance, cfg PluginConfig) *failover {
	f := &failover{instance: instance, log: cfg.Log}
	if !instance.ofUnit { // A unit runs only on the master.
		f.standby = newStandby()
	}
	if f.log == nil {
		f.log = func(text string) { fmt.Fprintln(os.Stderr, text) }
	}
	return f
}

var errWrapped = errors.New("the plugin failover must be in Config.Plugins itself, and not inside another plugin")

// Observe is called only by a plugin that wraps this one, which keeps the hooks from finding the instance.
func (f *failover) Observe([]Event) {
	if !f.attached.Load() {
		f.warn(errWrapped)
	}
}

// Seen reports whether the message with this id is done, for [Dedupe]. It is false if the instance does not answer.
func (f *failover) Seen(id string) bool {
	if !isReportable(id) {
		return false
	}

	var answer ledger.Answer
	remote, err := ledger.Dial(f.instance.socket)
	if err == nil {
		answer, err = remote.Call(&call.Seen{ID: id})
	}
	if err != nil {
		f.warn(fmt.Errorf("find out whether %.64q is done: %w", id, err))
	}
	return answer.State == ledger.AnswerCompleted
}

// warn logs an error that no caller receives. Only the first one is logged.
func (f *failover) warn(err error) {
	if !f.warned.Swap(true) {
		f.log("profiler: " + err.Error() + "; further failures are not logged")
	}
}
