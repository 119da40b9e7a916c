//go:build linux

package hooks

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/witness/witnesstest"
)

// inbox inserts a row before it ships a parcel. Like a delivery, it then commits the end of each effect in that row.
// The last of these commits marks the row as done.
func inbox(db *pgxpool.Pool) handler {
	return func(ctx context.Context, o *parcel, l *load) error {
		inserted, err := db.Exec(ctx, "INSERT INTO inbox (id) VALUES ($1) ON CONFLICT DO NOTHING", o.id)
		if err != nil || inserted.RowsAffected() == 0 {
			return err
		}
		o.shipped++
		for effect := 1; effect <= l.Effects && err == nil; effect++ {
			_, err = db.Exec(ctx, "UPDATE inbox SET effects = $2, done = $3 WHERE id = $1", o.id, effect,
				effect == l.Effects)
		}
		return err
	}
}

// startPostgres starts a primary with a synchronous standby. Its client runs in this process, with a connection for
// each caller.
func startPostgres(t *testing.T) system {
	server := witnesstest.Postgres(t, "")
	standbyURL := startStandby(t, filepath.Dir(server.Addr))
	server.Ctl("CREATE TABLE inbox (id text PRIMARY KEY, effects int, done boolean NOT NULL DEFAULT false)")
	server.Ctl("ALTER SYSTEM SET synchronous_standby_names = '*'")
	server.Ctl("SELECT pg_reload_conf()")
	lab.Wait(t, "commits wait for both disks", time.Minute, func() bool {
		return strings.TrimSpace(server.Ctl(`SELECT sync_state, current_setting('fsync'),
			current_setting('synchronous_commit') FROM pg_stat_replication`)) == "sync|on|on"
	})
	primary, standby := connect(t, server.URL+"&pool_max_conns=64"), connect(t, standbyURL)
	lab.Wait(t, "the standby answers", time.Minute, func() bool { return standby.Ping(t.Context()) == nil })
	s := source{handle: inbox(primary)}
	return system{
		turn: s.turn,
		fillTo: func(messages int) {
			// Like the ids of a turn, these have 64 random prefixes. VACUUM would otherwise run during the next turn.
			_, err := primary.Exec(t.Context(), `INSERT INTO inbox
				SELECT left(md5(now()::text || i % 64), 26) || '-' || i / 64,
				1, true FROM generate_series(1, $1 - (SELECT count(*) FROM inbox)) i`, messages)
			if err != nil {
				t.Fatal(err)
			}
			server.Ctl("VACUUM ANALYZE inbox")
			server.Ctl("CHECKPOINT")
		},
		processes: func() []int {
			return slices.Concat(backends(t, primary), backends(t, standby), []int{os.Getpid()})
		},
	}
}

// startStandby copies the primary whose socket is in dir, starts the copy, and returns its URL.
func startStandby(t *testing.T, dir string) string {
	data := filepath.Join(dir, "standby")
	backup := serverCommand(dir, "pg_basebackup", "-h", dir, "-U", "postgres", "-D", data, "-R", "-c", "fast", "-N")
	if out, err := backup.CombinedOutput(); err != nil {
		t.Fatalf("pg_basebackup: %v\n%s", err, out)
	}
	cmd := serverCommand(dir, "postgres", "-D", data, "-c", "listen_addresses=", "-k", data)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Signal(syscall.SIGQUIT), cmd.Wait() }) // it ends its children too
	return "postgres://postgres@/postgres?host=" + data
}

// serverCommand returns a command of PostgreSQL that runs as the user of witnesstest's servers.
func serverCommand(dir, name string, args ...string) *exec.Cmd {
	if initdb, err := exec.LookPath("initdb"); err == nil {
		initdb, _ = filepath.EvalSymlinks(initdb) // the other programs may have no link
		name = filepath.Join(filepath.Dir(initdb), name)
	} else if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(found) > 0 {
		name = found[len(found)-1]
	}
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: 65534, Gid: 65534}
	}
	return cmd
}

func connect(t *testing.T, url string) *pgxpool.Pool {
	db, err := pgxpool.New(context.Background(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	return db
}

// backends returns the processes that do the work of a server.
func backends(t *testing.T, db *pgxpool.Pool) []int {
	rows, _ := db.Query(t.Context(), "SELECT pid FROM pg_stat_activity") // the rows return the error too
	pids, err := pgx.CollectRows(rows, pgx.RowTo[int])
	if err != nil {
		t.Fatal(err)
	}
	return pids
}
