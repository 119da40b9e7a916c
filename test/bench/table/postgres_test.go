//go:build linux

package table

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
)

// postgres is a primary with its standbys.
type postgres struct {
	// url names the primary's Unix socket.
	url     string
	servers []int
}

// startPostgres starts a primary whose commits wait for its own disk, and for that of any one of its standbys.
func startPostgres(t *testing.T, standbys int, net network) postgres {
	server := witnesstest.Postgres(t, net.near.addr, net.near.prefix()...)
	dir := filepath.Dir(server.Addr)
	db := postgres{url: "postgresql://postgres@/postgres?host=" + dir, servers: make([]int, 1)}

	pidFile, err := os.ReadFile(filepath.Join(dir, "data", "postmaster.pid"))
	must(t, err)
	_, err = fmt.Sscan(string(pidFile), &db.servers[0])
	must(t, err)

	durable := server.Ctl("SELECT current_setting('fsync'), current_setting('synchronous_commit')")
	if strings.TrimSpace(durable) != "on|on" {
		t.Fatalf("fsync and synchronous_commit = %s, so PostgreSQL is not durable", durable)
	}
	if standbys == 0 {
		return db
	}

	access := "local all,replication all trust\nhost replication all samenet trust\n"
	must(t, os.WriteFile(filepath.Join(dir, "data", "pg_hba.conf"), []byte(access), 0o600))
	server.Ctl("SELECT pg_reload_conf()")
	for i := range standbys {
		db.servers = append(db.servers, startStandby(t, dir, fmt.Sprint("s", i), net))
	}

	server.Ctl("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'")
	server.Ctl("SELECT pg_reload_conf()")
	lab.Wait(t, "commits wait for a standby", time.Minute, func() bool {
		return strings.Count(server.Ctl("SELECT sync_state FROM pg_stat_replication"), "quorum") == standbys
	})
	return db
}

// startStandby copies the primary whose socket is in dir, and starts the copy.
func startStandby(t *testing.T, dir, name string, net network) (pid int) {
	data := filepath.Join(dir, name)
	backup := serverCommand(net.far, dir, "pg_basebackup",
		"-h", cmp.Or(net.near.addr, dir), "-U", "postgres", "-D", data, "-R", "-c", "fast", "-N")
	if out, err := backup.CombinedOutput(); err != nil {
		t.Fatalf("pg_basebackup: %v\n%s", err, out)
	}

	cmd := serverCommand(net.far, dir, "postgres", "-D", data, "-c", "listen_addresses=", "-k", data)
	must(t, cmd.Start())
	t.Cleanup(func() { _, _ = cmd.Process.Signal(syscall.SIGQUIT), cmd.Wait() }) // It ends its children too.
	return cmd.Process.Pid
}

// postgresPrograms returns the folder of PostgreSQL's programs. Debian's psql on the PATH is a slow script around them.
func postgresPrograms() string {
	if initdb, err := exec.LookPath("initdb"); err == nil {
		initdb, _ = filepath.EvalSymlinks(initdb) // The other programs may have no link.
		return filepath.Dir(initdb)
	}

	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	return slices.Max(append(found, ""))
}

// serverCommand returns a command of PostgreSQL that runs as the user of witnesstest's servers.
func serverCommand(m machine, dir, name string, args ...string) *exec.Cmd {
	var user []string
	if os.Geteuid() == 0 {
		user = []string{"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--pdeathsig=KILL"}
	}

	cmd := m.command(slices.Concat(user, []string{filepath.Join(postgresPrograms(), name)}, args)...)
	cmd.Dir = dir
	return cmd
}
