package profiler

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/interlok-ha/interlok-ha/internal/report"
)

// needsInstance is the remedy for a program that no instance has started.
const needsInstance = "failover needs an instance; start this program with: interlok-ha run -- PROGRAM, " +
	"or while you develop it: interlok-ha dev -- PROGRAM " +
	"(in a program with package node or ha, use the methods of Master instead)"

// maxConnections limits the HTTP connections that a program opens to an instance which has no room for its stream.
// The request of a fenced step occupies its connection until the step's start is committed. So up to this many
// messages are processed without waiting for each other.
const maxConnections = 64

// failover is the plugin of that name in a command of `interlok-ha run`. It reports steps to the instance, whose own
// plugin stores them.
//
// The hooks call it directly, and not through Observe. The instance must receive the start of a workflow before a
// fence, and the end before the program exits, even if Run has not begun or the buffer is full.
type failover struct {
	instance remoteInstance
	standby  *standby
	log      func(string)
	warned   atomic.Bool
	attached atomic.Bool // whether New has found the plugin in Config.Plugins
	tracker  report.Tracker
}

// openFailover fails if the instance does not work with this program. If the instance does not answer, the reports fail
// instead.
func openFailover(cfg PluginConfig) (Plugin, error) {
	instance := instanceOfCommand()
	if err := report.Greet(context.Background(), instance.socket); errors.As(err, new(report.VersionError)) {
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

	for range maxConnections {
		f.tracker.Reporters = append(f.tracker.Reporters, report.New(instance.socket))
	}
	return f
}

var errWrapped = errors.New("the plugin failover must be in Config.Plugins itself, and not inside another plugin")

// Observe sends nothing, because the hooks have reported these events already.
func (f *failover) Observe([]Event) {
	if !f.attached.Load() {
		f.warn(errWrapped)
	}
}

// warn logs a failed report whose error no caller receives. Only the first such failure is logged.
func (f *failover) warn(err error) {
	if err != nil && !f.warned.Swap(true) {
		f.log("profiler: a message was not reported; further failures are not logged: " + err.Error())
	}
}
