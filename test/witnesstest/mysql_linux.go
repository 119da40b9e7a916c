package witnesstest

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// accounts is what a new server runs at its start. It does not reach replicas, which run it themselves.
const accounts = `SET sql_log_bin = 0;
CREATE DATABASE IF NOT EXISTS orders;
CREATE USER IF NOT EXISTS app;
GRANT ALL ON *.* TO app WITH GRANT OPTION;
`

// MariaDB starts a MariaDB server on a free port of 127.0.0.1, or on port 3306 of addr if that is not
// empty.
func MariaDB(t testing.TB, addr string, prefix ...string) *Server {
	return startMySQL(t, "", free(t, addr, "3306"), prefix, nil)
}

// MySQL starts a server with further options on a free port of 127.0.0.1. It is the MySQL whose programs are in the
// folder bin, or MariaDB if bin is empty.
func MySQL(t testing.TB, bin string, options ...string) *Server {
	return startMySQL(t, bin, FreeAddr(t), nil, options)
}

// FreeAddr returns 127.0.0.1 with a free port.
func FreeAddr(t testing.TB) string { return system.FreeAddr(t) }

func startMySQL(t testing.TB, bin, addr string, prefix, options []string) *Server {
	dir, prefix := unprivileged(t, prefix)
	common := []string{"--no-defaults", "--datadir=" + dir + "/data", "--innodb-buffer-pool-size=16M"}
	installer, server, client := "mariadb-install-db", "mariadbd", "mariadb"
	installing := []string{"--auth-root-authentication-method=normal", "--skip-test-db", "--debug-no-sync"}
	init := accounts
	if bin == "" {
		common = append(common, "--innodb-log-file-size=8M")
		init += "DELETE FROM mysql.global_priv WHERE User = '';\nFLUSH PRIVILEGES;\n"
	} else {
		installer, server, client = bin+"/mysqld", bin+"/mysqld", bin+"/mysql"
		installing = []string{"--initialize-insecure"}
		common = append(common, "--innodb-redo-log-capacity=8M", "--mysqlx=0")
	}
	install := command(prefix, slices.Concat([]string{installer}, common, installing)...)
	install.Env = append(os.Environ(), "TMPDIR="+dir)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", installer, err, out)
	}
	file := filepath.Join(dir, "init.sql")
	if err := os.WriteFile(file, []byte(init), 0o644); err != nil {
		t.Fatal(err)
	}
	host, port, _ := net.SplitHostPort(addr)
	running := []string{
		"--socket=" + dir + "/s", "--bind-address=" + host, "--port=" + port, "--init-file=" + file, "--tmpdir=" + dir,
	}
	cmd := command(prefix, slices.Concat([]string{server}, common, running, options)...)
	s := start(t, cmd, "ready for connections", "mysql://app@"+addr+"/orders")
	s.network, s.Addr = "tcp", addr
	s.ctl = exec.Command(client, "--no-defaults", "-S", dir+"/s", "-u", "app", "-Ne")
	return s
}
