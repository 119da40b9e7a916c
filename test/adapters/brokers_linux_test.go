package adapters

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// password is that of all users of the brokers.
const password = "example"

// startRabbitMQ starts Debian's RabbitMQ with folders and ports of its own, all on loopback, and returns its URL.
func startRabbitMQ(t *testing.T) string {
	dir, port, names := t.TempDir(), fmt.Sprint(system.FreePort(t)), fmt.Sprint(system.FreePort(t))
	daemon(t, exec.Command("epmd", "-address", "127.0.0.1", "-port", names), "127.0.0.1:"+names)
	server := exec.Command("/usr/lib/rabbitmq/bin/rabbitmq-server") // the one in PATH would change to the user rabbitmq
	server.Env = append(os.Environ(),
		"HOME="+dir,
		"ERL_EPMD_PORT="+names,
		"RABBITMQ_NODENAME=test@localhost",
		"RABBITMQ_NODE_IP_ADDRESS=127.0.0.1",
		"RABBITMQ_NODE_PORT="+port,
		fmt.Sprint("RABBITMQ_DIST_PORT=", system.FreePort(t)),
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
		"RABBITMQ_CONF_ENV_FILE="+dir+"/env",
		"RABBITMQ_CONFIG_FILE="+dir+"/rabbitmq",
		"RABBITMQ_ENABLED_PLUGINS_FILE="+dir+"/plugins",
		"RABBITMQ_MNESIA_BASE="+dir+"/data",
		"RABBITMQ_LOG_BASE="+dir+"/log",
	)
	daemon(t, server, "127.0.0.1:"+port)
	return "amqp://guest:guest@127.0.0.1:" + port
}

// daemon runs a server until the test ends, and waits until it listens.
func daemon(t *testing.T, cmd *exec.Cmd, address string) {
	t.Helper()
	out, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
		if text, _ := os.ReadFile(out.Name()); t.Failed() {
			t.Logf("output of %s:\n%s", cmd.Path, text)
		}
	})
	lab.Wait(t, cmd.Path+" listens", 3*time.Minute, func() bool {
		if !lab.Alive(cmd.Process.Pid) {
			t.Fatalf("%s has ended", cmd.Path)
		}
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}

func command(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
