package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

// startChild starts a run of the workflow "board" as a child, with an order key.
func startChild(id string) {
	client := adminclient.NewFlowClient(os.Getenv("INTERLOK_HA_SOCKET"))
	child := flowapi.Run{Workflow: "board", ID: id, OrderKey: "part", Child: true}
	world.Must(0, client.Start(context.Background(), child))
}

// completeBoards keeps the workflow "board" in order. It completes the first n runs, and prints their ids.
func completeBoards(n int) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	client := adminclient.NewFlowClient(os.Getenv("INTERLOK_HA_SOCKET"))
	work := flowapi.Work{Workflows: []flowapi.Workflow{{Name: "board", Ordered: true}}}
	err := client.Work(ctx, work, func(task flowapi.Task) error {
		if task.Type != flowapi.TaskRun {
			return nil
		}

		fmt.Println(task.ID)
		_, err := client.Report(ctx, flowapi.Report{Attempt: task.Attempt, Op: flowapi.OpComplete})
		if n--; n == 0 {
			cancel()
		}
		return err
	})
	if n > 0 {
		fmt.Println(err)
	}
}
