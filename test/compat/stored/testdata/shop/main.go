// Command shop is a user's program. A release runs it to leave work behind, and today's code runs it to finish that
// work. Stored runs and deliveries depend on the existing workflows, so add a workflow instead of changing one.
//
//	shop begin WORKFLOW/ID...     Deliver messages and start runs, and leave some of them open.
//	shop finish WORKFLOW/ID...    Deliver messages again, and resume all runs.
//
// Both print "ready" when they have done that, and then work on until they are killed.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/interlok-ha/interlok-ha/flow"
)

var (
	isFinishing = os.Args[1] == "finish"

	// Each file adds its workflows to these variables.
	definitions []flow.Definition
	starters    = map[string]func(ctx context.Context, id string) error{}

	// hangs receives the id of each message and run that stays in a call.
	hangs = make(chan string, 100)
)

func main() {
	ctx := context.Background()
	go func() { log.Fatal(flow.Run(ctx, definitions...)) }()

	for _, name := range os.Args[2:] {
		workflow, id, _ := strings.Cut(name, "/")
		ended := make(chan error)
		go func() { ended <- starters[workflow](ctx, id) }()
		await(id, ended)
	}

	fmt.Println("ready")
	select {}
}

// await returns when the delivery or the start with this id has ended, or stays in a call.
func await(id string, ended <-chan error) {
	for {
		select {
		case err := <-ended:
			log.Println(id, "has ended with the error", err)
			return
		case hanging := <-hangs:
			if hanging == id {
				return
			}
		}
	}
}

// call is one call of a receiver, by an effect or a step.
type call struct{ workflow, id, name, key, argument string }

// note appends the call to the file that CALLS names. The outcome is "ended" if the call must never be made again, and
// "open" if it has to be.
func (c call) note(outcome string) {
	f, err := os.OpenFile(os.Getenv("CALLS"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	defer f.Close()

	fmt.Fprintf(f, "%s %s/%s %s %s %s\n", outcome, c.workflow, c.id, c.name, c.key, c.argument)
}

// succeed makes a call that succeeds.
func (c call) succeed() (string, error) {
	c.note("ended")
	return c.name + "-of-" + c.id, nil
}

// hang makes a call that never returns while the work is begun, unless the id begins with "done".
func (c call) hang() (string, error) {
	if isFinishing || strings.HasPrefix(c.id, "done") {
		return c.succeed()
	}

	c.note("open")
	hangs <- c.id
	select {}
}

// fail makes a call that returns an error, and is not to be repeated.
func (c call) fail(err error) (string, error) {
	c.note("ended")
	return "", err
}

// failAtFirst makes a call that returns an error while the work is begun, and succeeds later.
func (c call) failAtFirst(err error) (string, error) {
	if isFinishing {
		return c.succeed()
	}

	c.note("open")
	return "", err
}
