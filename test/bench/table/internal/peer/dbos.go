package main

import (
	"context"
	"log/slog"
	"os"

	"github.com/dbos-inc/dbos-transact-golang/dbos"

	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

func counts(ctx dbos.Context, steps int) (int, error) {
	return turn.Steps(steps, func(name string, fn func(context.Context) (int, error)) (int, error) {
		return dbos.RunAsStep(ctx, fn, dbos.WithStepName(name))
	})
}

func echoes(ctx dbos.Context, text string) (string, error) {
	return dbos.RunAsStep(ctx, func(context.Context) (string, error) { return text, nil }, dbos.WithStepName("echo"))
}

func dbosWorks(url string) (map[string]turn.Work, error) {
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	app, err := dbos.NewContext(context.Background(), dbos.Config{AppName: "bench", DatabaseURL: url, Logger: log})
	if err != nil {
		return nil, err
	}
	dbos.RegisterWorkflow(app, counts)
	dbos.RegisterWorkflow(app, echoes)

	return map[string]turn.Work{
		"workflow": turn.Repeated(func(id string, steps int) error { return run(app, counts, id, steps) }),
		"echo":     turn.WithText(func(id, text string) error { return run(app, echoes, id, text) }),
	}, dbos.Launch(app)
}

// run starts a run of a workflow that returns its input, and waits for the result.
func run[T comparable](app dbos.Context, workflow func(dbos.Context, T) (T, error), id string, input T) error {
	handle, err := dbos.RunWorkflow(app, workflow, input, dbos.WithWorkflowID(id))
	if err != nil {
		return err
	}

	result, err := handle.GetResult()
	return turn.Want("the result", result, input, err)
}
