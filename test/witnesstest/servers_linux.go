package witnesstest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// Server is a database server that a test has started. It is killed when the test ends.
type Server struct {
	URL     string
	Addr    string // host:port, or the path of a Unix socket
	network string
	cmd     *exec.Cmd
	ctl     *exec.Cmd     // never run; has the command line of the server's own client
	ready   string        // the text in the log with which the server has started
	gone    chan struct{} // is closed when the server has ended
	t       testing.TB
}

// Ctl runs the server's own client with the given arguments, and returns its output.
func (s *Server) Ctl(words ...string) string {
	s.t.Helper()
	cmd := command(s.ctl.Args, words...)
	cmd.Env = append(os.Environ(), "ETCDCTL_API=3", "ETCDCTL_DIAL_TIMEOUT=1m", "ETCDCTL_COMMAND_TIMEOUT=1m")
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
	return string(out)
}

// Full makes the server refuse all writes while reads still work, like a full disk. Full(false) ends
// that.
func (s *Server) Full(yes bool) {
	s.t.Helper()
	switch scheme, _, _ := strings.Cut(s.URL, ":"); {
	case scheme == "postgres" && yes: // commits then wait for a replica that does not exist
		s.Ctl("ALTER SYSTEM SET synchronous_standby_names = 'gone'")
		s.Ctl("SELECT pg_reload_conf()")
	case scheme == "postgres":
		s.Ctl("ALTER SYSTEM RESET synchronous_standby_names")
		s.Ctl("SELECT pg_reload_conf()")
	case scheme == "mysql":
		s.Ctl(fmt.Sprintf("SET GLOBAL read_only = %t", yes))
	case yes:
		for s.Ctl("alarm", "list") == "" {
			_ = command(s.ctl.Args, "put", "filler", strings.Repeat("x", 100_000)).Run() // this returns an error once the database is full, as intended
		}
	default:
		var revision []struct {
			Status struct{ Header struct{ Revision int64 } }
		}
		if err := json.Unmarshal([]byte(s.Ctl("endpoint", "status", "-w", "json")), &revision); err != nil {
			s.t.Fatal(err)
		}
		s.Ctl("compact", fmt.Sprint(revision[0].Status.Header.Revision))
		s.Ctl("defrag")
		s.Ctl("alarm", "disarm")
	}
}

// Postgres starts a PostgreSQL server. It listens on a Unix socket, or on port 5432 of addr if that is
// not empty. prefix is put before each command, for example "ip netns exec X".
func Postgres(t testing.TB, addr string, prefix ...string) *Server {
	bin := ""
	if path, err := exec.LookPath("initdb"); err == nil {
		bin = filepath.Dir(path)
	} else if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin"); len(found) > 0 {
		bin = found[len(found)-1]
	}
	dir, prefix := unprivileged(t, prefix)
	data := filepath.Join(dir, "data")
	initdb := command(prefix, filepath.Join(bin, "initdb"), "-D", data, "-U", "postgres", "-A", "trust", "-N", "--no-locale", "-E", "UTF8")
	initdb.Dir = dir
	if out, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	url := "postgres://postgres@/postgres?host=" + dir
	if addr != "" {
		url = "postgres://postgres@" + addr + "/postgres"
		if err := os.WriteFile(filepath.Join(data, "pg_hba.conf"), []byte("local all all trust\nhost all all samenet trust\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := command(prefix, filepath.Join(bin, "postgres"), "-D", data, "-c", "listen_addresses="+addr, "-c", "unix_socket_directories="+dir)
	cmd.Dir = dir
	s := start(t, cmd, "ready to accept connections", url)
	s.ctl = exec.Command("psql", "-qtAX", "-h", dir, "-U", "postgres", "-c")
	s.network, s.Addr = "unix", dir+"/.s.PGSQL.5432"
	return s
}

// unprivileged returns a directory for a server that refuses to run as root, and a prefix for its
// command that changes the user.
func unprivileged(t testing.TB, prefix []string) (string, []string) {
	dir := system.SocketDir(t)
	if os.Geteuid() != 0 {
		return dir, prefix
	}
	const nobody = 65534
	if err := os.Chown(dir, nobody, nobody); err != nil {
		t.Fatal(err)
	}
	return dir, append(slices.Clone(prefix), "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--pdeathsig=KILL")
}

// free returns addr with the given port, or a free port of 127.0.0.1 if addr is empty.
func free(t testing.TB, addr, port string) string {
	if addr != "" {
		return net.JoinHostPort(addr, port)
	}
	return system.FreeAddr(t)
}

// command returns a command whose process is killed when the test ends.
func command(prefix []string, words ...string) *exec.Cmd {
	words = slices.Concat(prefix, words)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return cmd
}

// Etcd starts an etcd with one member. It listens on free ports of 127.0.0.1, or on ports 2379 and 2380 of
// addr if that is not empty. If secure is true, it uses TLS and creates a certificate for itself.
func Etcd(t testing.TB, secure bool, addr string, prefix ...string) *Server {
	ports := [2]string{free(t, addr, "2379"), free(t, addr, "2380")}
	dir := t.TempDir()
	scheme, query, ca := "http://", "", "--debug=false"
	if secure {
		cert := dir + "/fixtures/client/cert.pem"
		scheme, query, ca = "https://", "?ca="+cert, "--cacert="+cert
	}
	cmd := command(prefix, "etcd", "--logger=zap", "--data-dir="+dir, "--listen-client-urls="+scheme+ports[0], "--advertise-client-urls="+scheme+ports[0],
		"--listen-peer-urls=http://"+ports[1], "--initial-advertise-peer-urls=http://"+ports[1], "--initial-cluster=default=http://"+ports[1], "--auto-tls="+strconv.FormatBool(secure),
		"--quota-backend-bytes=2000000", "--bcrypt-cost=4")
	s := start(t, cmd, "serving client traffic", "etcd://"+ports[0]+"/test"+query)
	s.ctl = command(prefix, "etcdctl", ca, "--endpoints="+scheme+ports[0])
	s.network, s.Addr = "tcp", ports[0]
	return s
}

// start starts the server. It waits until the server's log contains the text that is passed as ready.
func start(t testing.TB, cmd *exec.Cmd, ready, url string) *Server {
	s := &Server{URL: url, cmd: cmd, ready: ready, gone: make(chan struct{}), t: t}
	out, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	up, gone := make(chan struct{}), s.gone
	var said strings.Builder
	go func() {
		defer close(gone)
		lines := bufio.NewScanner(out)
		for found := false; lines.Scan(); {
			if !found {
				said.WriteString(lines.Text() + "\n")
			}
			if !found && strings.Contains(lines.Text(), ready) {
				found = true
				close(up)
			}
		}
	}()
	t.Cleanup(func() {
		if cmd.ProcessState == nil {
			s.end()
		}
	})
	select {
	case <-up:
	case <-gone:
		t.Fatalf("%s: %s", cmd.Path, said.String())
	}
	return s
}

// signal sends sig to the server and to its child processes, because PostgreSQL's children have process
// groups of their own.
func (s *Server) signal(sig syscall.Signal) {
	pid := s.cmd.Process.Pid
	if err := syscall.Kill(pid, sig); err != nil {
		s.t.Error(err)
	}
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	for child := range strings.FieldsSeq(string(children)) {
		if pid, err := strconv.Atoi(child); err == nil {
			_ = syscall.Kill(pid, sig) // fails if the child has ended
		}
	}
}

// Freeze stops the server's processes. Its connections stay open, but it does not answer.
func (s *Server) Freeze() {
	if err := system.Freeze(s.cmd.Process.Pid); err != nil {
		s.t.Error(err)
	}
	s.signal(syscall.SIGSTOP) // This reaches the children too, and the stopped server starts no new ones.
}

// Thaw lets a frozen server run again.
func (s *Server) Thaw() { s.signal(syscall.SIGCONT) }

// Kill kills the server.
func (s *Server) Kill() { s.signal(syscall.SIGKILL) }

// end kills the server and reaps it, because PostgreSQL does not start while the last one is a zombie.
func (s *Server) end() {
	s.Kill()
	<-s.gone
	_ = s.cmd.Wait()
}

// Restart kills the server, and returns a new one with the same files and address.
func (s *Server) Restart() *Server {
	s.end()
	next := start(s.t, command(s.cmd.Args), s.ready, s.URL)
	next.Addr, next.network, next.ctl = s.Addr, s.network, s.ctl
	return next
}
