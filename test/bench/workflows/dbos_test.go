//go:build linux

package workflows

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"

	"github.com/interlok-ha/interlok-ha/witness/witnesstest"
)

func countWithDBOS(ctx dbos.Context, steps int) (int, error) {
	return count(steps, func(name string, fn func(context.Context) (int, error)) (int, error) {
		return dbos.RunAsStep(ctx, fn, dbos.WithStepName(name))
	})
}

// startPostgres returns the URL of a new server.
func startPostgres(t *testing.T) string {
	server := witnesstest.Postgres(t, "")
	for _, setting := range []string{"fsync", "synchronous_commit"} {
		if value := strings.TrimSpace(server.Ctl("SHOW " + setting)); value != "on" {
			t.Fatalf("PostgreSQL has %s = %s, so it is not durable", setting, value)
		}
	}
	return server.URL
}

// startDBOS starts PostgreSQL, and DBOS in this process.
func startDBOS(t *testing.T) *contestant {
	url := fmt.Sprint(startPostgres(t), "&pool_max_conns=", *connections)
	app, err := dbos.NewContext(context.Background(), dbos.Config{AppName: "bench", DatabaseURL: url, Logger: errorLog})
	if err != nil {
		t.Fatal(err)
	}
	dbos.RegisterWorkflow(app, countWithDBOS)
	if err := dbos.Launch(app); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := dbos.Shutdown(app, time.Minute); err != nil {
			t.Error(err)
		}
	})
	run := func(_ context.Context, id string, steps int) (int, error) {
		handle, err := dbos.RunWorkflow(app, countWithDBOS, steps, dbos.WithWorkflowID(id))
		if err != nil {
			return 0, err
		}
		return handle.GetResult()
	}
	return &contestant{name: "DBOS", turn: func(l load) result { return l.apply(run) }}
}
