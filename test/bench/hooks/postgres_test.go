//go:build linux

package hooks

import (
	"cmp"
	"context"
	"fmt"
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

// startPostgres starts a primary whose commits wait for any one of its standbys. Its client runs in this process, with
// a connection to the primary's Unix socket for each caller.
func startPostgres(t *testing.T, standbys int, net network) system {
	net.near = net.near.withAddress(t, fmt.Sprint("192.0.2.", 10+standbys)) // All primaries use the same port.
	server := witnesstest.Postgres(t, net.near.addr, net.near.prefix()...)
	dir := filepath.Dir(server.Addr)
	access := "local all,replication all trust\nhost replication all samenet trust\n"
	if err := os.WriteFile(filepath.Join(dir, "data", "pg_hba.conf"), []byte(access), 0o600); err != nil {
		t.Fatal(err)
	}
	server.Ctl("SELECT pg_reload_conf()")
	server.Ctl("CREATE TABLE inbox (id text PRIMARY KEY, effects int, done boolean NOT NULL DEFAULT false)")
	primary := connect(t, dir)
	all := []*pgxpool.Pool{primary}
	for i := range standbys {
		all = append(all, startStandby(t, dir, fmt.Sprint("s", i), net))
	}
	server.Ctl("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'")
	server.Ctl("SELECT pg_reload_conf()")
	lab.Wait(t, "commits wait for two disks", time.Minute, func() bool {
		return strings.Count(server.Ctl(`SELECT sync_state, current_setting('fsync'),
			current_setting('synchronous_commit') FROM pg_stat_replication`), "quorum|on|on") == standbys
	})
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
			pids := []int{os.Getpid()}
			for _, db := range all {
				pids = append(pids, backends(t, db)...)
			}
			return pids
		},
	}
}

// startStandby copies the primary whose socket is in dir, starts the copy, and connects to it.
func startStandby(t *testing.T, dir, name string, net network) *pgxpool.Pool {
	data := filepath.Join(dir, name)
	backup := serverCommand(net.far, dir, "pg_basebackup",
		"-h", cmp.Or(net.near.addr, dir), "-U", "postgres", "-D", data, "-R", "-c", "fast", "-N")
	if out, err := backup.CombinedOutput(); err != nil {
		t.Fatalf("pg_basebackup: %v\n%s", err, out)
	}
	cmd := serverCommand(net.far, dir, "postgres", "-D", data, "-c", "listen_addresses=", "-k", data)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Signal(syscall.SIGQUIT), cmd.Wait() }) // it ends its children too
	db := connect(t, data)
	lab.Wait(t, "the standby answers", time.Minute, func() bool { return db.Ping(t.Context()) == nil })
	return db
}

// serverCommand returns a command of PostgreSQL that runs as the user of witnesstest's servers.
func serverCommand(m machine, dir, name string, args ...string) *exec.Cmd {
	if initdb, err := exec.LookPath("initdb"); err == nil {
		initdb, _ = filepath.EvalSymlinks(initdb) // the other programs may have no link
		name = filepath.Join(filepath.Dir(initdb), name)
	} else if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(found) > 0 {
		name = found[len(found)-1]
	}
	var user []string
	if os.Geteuid() == 0 {
		user = []string{"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--pdeathsig=KILL"}
	}
	cmd := m.command(slices.Concat(user, []string{name}, args)...)
	cmd.Dir = dir
	return cmd
}

// connect returns connections to the server whose socket is in dir.
func connect(t *testing.T, dir string) *pgxpool.Pool {
	db, err := pgxpool.New(context.Background(), "postgres://postgres@/postgres?pool_max_conns=64&host="+dir)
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
