package flow

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
)

// clients has the client for each socket, so that all calls share its connections.
var clients sync.Map

// dial returns the engine of the instance whose command this program is.
func dial() (*flowclient.Client, error) {
	path := os.Getenv("INTERLOK_HA_SOCKET")
	if path == "" {
		return nil, errors.New("INTERLOK_HA_SOCKET is not set; start this program with: interlok-ha run -- PROGRAM, " +
			"or while you develop it: interlok-ha dev -- PROGRAM")
	}

	c, ok := clients.Load(path)
	if !ok {
		c, _ = clients.LoadOrStore(path, flowclient.New(path))
	}
	return c.(*flowclient.Client), nil
}

// Run runs the workflows in a program that is the command of `interlok-ha run`, beginning with the runs that the last
// master has left. When ctx ends, Run waits for the steps in progress, and returns nil. Let SIGTERM end ctx, so that a
// planned handover takes place between steps. Start and Wait work in such a program with and without Run.
//
// In warm standby Run declares the program ready, as `interlok-ha wait` does, so call it when the program has loaded.
// Before the first step it adds the variables of the term, such as INTERLOK_HA_TOKEN, to the environment.
func Run(ctx context.Context, workflows ...Definition) error {
	client, err := dial()
	if err != nil {
		return fmt.Errorf("flow: %w", err)
	}
	defer client.CloseIdleConnections()

	h, err := NewHost(HostConfig{Workflows: workflows, Engine: client, Leads: func() bool { return true }})
	if err != nil {
		return err
	}
	defer h.Close()

	if stream.Standby() {
		awaitMastership(ctx)
	}

	for ctx.Err() == nil {
		err := h.Serve(ctx, context.WithoutCancel(ctx))
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("flow: %w", err)
		}

		// This instance is no longer master. If the process keeps running, poll until it is master again.
		timing.Sleep(ctx, 100*time.Millisecond)
	}
	return nil
}

// awaitMastership returns when a command in warm standby may work, or ctx has ended. It ignores errors, for two
// reasons. The instance refuses a process that is not its command, and such a process need not wait. And if the
// instance does not answer, Serve reports that.
func awaitMastership(ctx context.Context) {
	env, _ := adminclient.New(os.Getenv("INTERLOK_HA_SOCKET")).Wait(ctx)
	for name, value := range env {
		_ = os.Setenv(name, value) // the instance sends only valid names
	}
}
